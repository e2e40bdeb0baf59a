package talosinventory

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/client-go/util/retry"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/connect"
	"github.com/maesh/provider-ichor/internal/decide/machinepolicy"
	"github.com/maesh/provider-ichor/internal/route"
	"github.com/maesh/provider-ichor/internal/survey"
	"github.com/maesh/provider-ichor/internal/talos"
	"github.com/maesh/provider-ichor/internal/talos/address"
)

// With these limits, the largest scan takes 25 seconds if every address is silent, so a new machine is listed within a minute.
const (
	// scanInterval is the time between the starts of two scans of an inventory.
	scanInterval = 30 * time.Second
	// scanRate is the number of connection attempts per second in one site, for all of its inventories.
	scanRate = 100
	// maxScanConnections limits the open connections in one site, and scanTimeout the wait for one address.
	maxScanConnections, scanTimeout = 128, 3 * time.Second
	// scanWorkers is the number of inventories that are scanned at the same time.
	scanWorkers = 32

	// These keep an inventory within the object size limit of the API server. The size is that of one machine, in bytes.
	maxDiscovered, maxDiscoveredSize = 256, 4096
)

// A session is a connection to one address.
type session interface {
	talosAPI
	Links(ctx context.Context) ([]talos.Link, error)
	Close()
}

// A scanner lists the machines in the ranges of an inventory. It has its own controller, so that a scan never delays an allocation.
type scanner struct {
	kube client.Client
	// reader is uncached.
	reader client.Reader
	clock  clock.PassiveClock
	open   func(via route.Route, address string) session
	// limits holds the *siteLimits of each site.
	limits sync.Map
}

// siteLimits are shared by the scans of one site, so that they leave its proxy enough capacity for the clusters.
type siteLimits struct {
	attempts    *rate.Limiter
	connections *semaphore.Weighted
}

// Reconcile scans one inventory, and writes the result if it has changed.
func (s *scanner) Reconcile(ctx context.Context, req reconcile.Request) (result reconcile.Result, _ error) {
	inventory := &v1alpha1.TalosInventory{}
	if err := s.kube.Get(ctx, req.NamespacedName, inventory); err != nil {
		return result, client.IgnoreNotFound(err)
	}
	began, last, found := s.clock.Now(), inventory.Status.Scan, v1alpha1.InventoryScan{}
	if len(inventory.Spec.Ranges) > 0 {
		var err error
		if found, err = s.scan(ctx, inventory); err != nil { // An outage is no reason to forget a machine.
			found = v1alpha1.InventoryScan{Machines: last.Machines, Problem: "The scan has failed: " + err.Error()}
		}
		result.RequeueAfter = max(scanInterval-s.clock.Since(began), time.Second)
	}
	if ctx.Err() != nil || equality.Semantic.DeepEqual(last, found) {
		return result, ctx.Err()
	}
	err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		if err := s.kube.Get(ctx, req.NamespacedName, inventory); err != nil {
			return err
		}
		inventory.Status.Scan = found
		return s.kube.Status().Update(ctx, inventory)
	})
	if client.IgnoreNotFound(err) != nil {
		return reconcile.Result{}, fmt.Errorf("cannot write the scan of TalosInventory %q: %w", req.Name, err)
	}
	return result, nil
}

func (s *scanner) scan(ctx context.Context, inventory *v1alpha1.TalosInventory) (result v1alpha1.InventoryScan, _ error) {
	via, err := connect.RouteTo(ctx, s.reader, inventory.GetNamespace(), inventory.Spec.Site)
	if err != nil {
		return result, err
	}
	addresses, skipped, err := s.addresses(ctx, inventory)
	if err != nil {
		return result, err
	}
	stored, _ := s.limits.LoadOrStore(inventory.Spec.Site,
		&siteLimits{rate.NewLimiter(scanRate, 1), semaphore.NewWeighted(maxScanConnections)})
	limits, _ := stored.(*siteLimits)
	found, denials := make([]v1alpha1.DiscoveredMachine, len(addresses)), make([]string, len(addresses))
	g, ctx := errgroup.WithContext(ctx)
	for i, at := range addresses {
		if limits.connections.Acquire(ctx, 1) != nil {
			break // The group or the reconcile has the error.
		}
		g.Go(func() (err error) {
			defer limits.connections.Release(1)
			if err = limits.attempts.Wait(ctx); err == nil {
				found[i], err = discover(ctx, s.open(via, at), at)
			}
			if errors.Is(err, errDenied) {
				denials[i], err = "Some addresses are not scanned: "+route.DenialPrefix+at+". Allow port 50000 of the ranges in the proxy", nil
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return result, err
	}
	if result.Machines, result.Problem = distinct(found), cmp.Or(cmp.Or(denials...), skipped); len(result.Machines) > maxDiscovered {
		result.Machines = result.Machines[:maxDiscovered]
		result.Problem = fmt.Sprintf("Only the first %d machines are listed. Divide the ranges among several inventories", maxDiscovered)
	}
	return result, nil
}

// addresses returns the addresses to query, in order, and why others are skipped. It omits those of responding cluster members.
func (s *scanner) addresses(ctx context.Context, inventory *v1alpha1.TalosInventory) (all []string, skipped string, err error) {
	if all, err = address.Range(strings.Join(inventory.Spec.Ranges, ",")); err != nil {
		return nil, "", err
	}
	machines := &v1alpha1.TalosMachineList{}
	policies, err := survey.Policies(ctx, s.reader)
	if err = cmp.Or(err, s.kube.List(ctx, machines, client.UnsafeDisableDeepCopy)); err != nil {
		return nil, "", err
	}
	isMember := map[string]bool{}
	for i := range machines.Items {
		m := &machines.Items[i]
		if m.Spec.ForProvider.Site == inventory.Spec.Site && m.GetCondition(v1alpha1.TypeReachable).Reason == reasons.Answering {
			isMember[address.Normalize(m.Address())] = true
		}
	}
	slices.SortFunc(all, func(a, b string) int { // The API accepts only CIDRs.
		x, _ := netip.ParseAddr(a)
		y, _ := netip.ParseAddr(b)
		return x.Compare(y)
	})
	return slices.DeleteFunc(slices.Compact(all), func(at string) bool {
		v := machinepolicy.Check(policies, survey.PolicyMachine(at, "", "any", "any")) // The pins are checked for each entry.
		if v != nil && skipped == "" {
			skipped = "Some addresses are not scanned: " + strings.ReplaceAll(v.Message, "spec.forProvider.", "")
		}
		return v != nil || isMember[at]
	}), skipped, nil
}

var errDenied = errors.New("the proxy forbids the address")

// discover returns the machine in maintenance mode at an address, or nothing. It fails only if the proxy fails, or forbids the address.
func discover(ctx context.Context, api session, at string) (v1alpha1.DiscoveredMachine, error) {
	defer api.Close()
	var s v1alpha1.InventoryMachineStatus
	switch stage, err := readIdentity(ctx, api, &s); {
	case talos.ClassOf(err) == talos.ProxyFailed:
		return v1alpha1.DiscoveredMachine{}, errors.New(talos.CauseOf(err))
	case err != nil && strings.Contains(err.Error(), route.DenialPrefix):
		return v1alpha1.DiscoveredMachine{}, errDenied
	case err != nil || stage != stageMaintenance:
		return v1alpha1.DiscoveredMachine{}, nil
	}
	readDetails(ctx, api, &s)
	links, _ := api.Links(ctx) // They only select the order.
	for _, l := range links {
		own := slices.Index(s.HardwareAddresses, l.Spec.PermanentAddr.String())
		if own > 0 && slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr().String() == at }) {
			s.HardwareAddresses[0], s.HardwareAddresses[own] = s.HardwareAddresses[own], s.HardwareAddresses[0]
		}
	}
	d := v1alpha1.DiscoveredMachine{
		Address: at, UUID: strings.ToLower(s.UUID), HardwareAddresses: s.HardwareAddresses, TalosVersion: s.TalosVersion, Disks: s.Disks,
	}
	if text, _ := json.Marshal(d); len(text) > maxDiscoveredSize { // Any host in the range could otherwise make the status unwritable.
		return v1alpha1.DiscoveredMachine{}, nil
	}
	d.Name = fmt.Sprintf("%.5x", sha256.Sum256(fmt.Append(nil, d.UUID, slices.Sorted(slices.Values(d.HardwareAddresses)))))
	return d, nil
}

// distinct returns each machine once, at the first of its addresses.
func distinct(found []v1alpha1.DiscoveredMachine) (all []v1alpha1.DiscoveredMachine) {
	isListed := map[string]bool{"": true}
	for _, d := range found {
		if !isListed[d.Name] {
			all, isListed[d.Name] = append(all, d), true
		}
	}
	return all
}
