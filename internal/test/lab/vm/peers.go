package vm

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/maesh/provider-ichor/internal/test/lab"
)

// startTimeout is how long a running etcd member may fail to respond. A new member serves no client until it has published its name with a
// proposal. If that proposal is lost, the member repeats it after a request timeout of about eight seconds.
const startTimeout = 20 * time.Second

// listPeers queries all running etcd members at once, so that a slow member does not delay the observation of the others. Each one must
// respond, unless it is a learner or has stopped in the meantime.
func listPeers(
	ctx context.Context, machines []lab.Machine,
	machineAt func(ctx context.Context, address string) (lab.Machine, error),
	query func(ctx context.Context, address string) ([]string, error),
) (map[string][]string, error) {
	lists, errs := make([][]string, len(machines)), make([]error, len(machines))
	var queries sync.WaitGroup
	for i, machine := range machines {
		if !runsEtcd(machine) {
			continue
		}
		queries.Go(func() {
			errs[i] = lab.Await(ctx, "etcd on "+machine.Name+" lists its members", startTimeout, func(attempt context.Context) (err error) {
				if lists[i], err = query(attempt, machine.Address); err == nil || strings.Contains(err.Error(), "learner") {
					return nil
				}
				if now, gone := machineAt(ctx, machine.Address); gone == nil && runsEtcd(now) {
					return err
				}
				return nil
			})
		})
	}
	queries.Wait()
	peers := map[string][]string{}
	for i, machine := range machines {
		peers[machine.Name] = lists[i]
	}
	return peers, errors.Join(errs...)
}

func runsEtcd(m lab.Machine) bool { return m.PoweredOn && m.Etcd == "Running" }

func queryPeers(ctx context.Context, address string, config *tls.Config) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	c, err := lab.DialEtcd(ctx, lab.EtcdURL(address), config)
	if err != nil {
		return nil, err
	}
	defer c.Close() //nolint:errcheck // The client only reads.
	list, err := c.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return nil, err
	}
	var urls []string
	for _, member := range list.Members {
		urls = append(urls, member.PeerURLs...)
	}
	return urls, nil
}
