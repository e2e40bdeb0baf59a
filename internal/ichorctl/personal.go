package ichorctl

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/spec"
	"github.com/maesh/provider-ichor/internal/talos/pki"
)

const (
	defaultLifetime = 8 * time.Hour
	maxLifetime     = 90 * 24 * time.Hour
	// personalPrefix keeps a personal name from matching the bindings of other users.
	personalPrefix = "ichor:user:"
)

// personalRoles lists the roles of each credential. A Talos role has the prefix os:.
var personalRoles = map[credential][]string{kubeconfig: {"reader", "admin"}, talosconfig: {"reader", "operator", "etcd:backup", "admin"}}

var personalName = regexp.MustCompile(`^[A-Za-z0-9][\w.@+-]{0,52}$`)

// A personalCredential is the request for a credential that is issued locally and stored nowhere.
type personalCredential struct {
	name, role string
	lifetime   time.Duration
}

func (p personalCredential) check(key credential) error {
	switch {
	case !personalName.MatchString(p.name):
		return fmt.Errorf("invalid --name %q: use at most 53 letters, digits and the characters . _ @ + -", p.name)
	case !slices.Contains(personalRoles[key], p.role):
		return fmt.Errorf("invalid --role %q: use one of %s", p.role, strings.Join(personalRoles[key], ", "))
	case p.lifetime < time.Minute || p.lifetime > maxLifetime:
		return fmt.Errorf("invalid --lifetime %s: use a duration from 1m to 2160h", p.lifetime)
	}
	return nil
}

func (c *Call) issuePersonal(ctx context.Context, of *v1alpha1.TalosCluster, key credential, p personalCredential) ([]byte, error) {
	p.role = strings.TrimPrefix(p.role, "os:")
	if err := p.check(key); err != nil {
		return nil, err
	}
	bundle, _, err := c.connector(c.kube).PKI(ctx, of)
	if err != nil {
		return nil, err
	}
	user := pki.User{Name: personalPrefix + p.name, Groups: []string{"os:" + p.role}}
	if key == talosconfig {
		endpoints, err := c.controlPlaneAddresses(ctx, of)
		if err != nil {
			return nil, err
		}
		return bundle.TalosconfigFor(user, of.GetName(), endpoints, p.lifetime, c.Clock.Now())
	}
	g := spec.Generation(of.Status.AtProvider.CredentialsGeneration)
	if g == 0 {
		return nil, fmt.Errorf("the provider has not bound the roles of %s yet. Wait until the cluster is Ready", displayName(of))
	}
	if user.Groups[0] = g.Readers(); p.role == "admin" {
		user.Groups[0] = g.Admins()
	}
	return bundle.KubeconfigFor(user, of.GetName(), of.Spec.ForProvider.Endpoint, p.lifetime, c.Clock.Now())
}

func (c *Call) controlPlaneAddresses(ctx context.Context, of *v1alpha1.TalosCluster) (addresses []string, err error) {
	d, err := c.getClusterObjects(ctx, client.ObjectKeyFromObject(of))
	for _, m := range d.Machines {
		if m.IsApprovedControlPlane(of.GetName()) {
			addresses = append(addresses, m.Address())
		}
	}
	slices.Sort(addresses)
	return addresses, err
}
