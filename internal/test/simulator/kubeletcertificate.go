package simulator

import (
	"slices"
	"strings"
)

// apiServerTrust holds the CAs of an API server, in PEM.
type apiServerTrust struct {
	// issuing signs the serving certificate and new kubelet certificates.
	issuing string
	// accepted has all CAs whose client certificates the API server accepts.
	accepted string
}

// updateTrust records the CAs of the running API servers, and makes the workers authenticate again if the CAs have changed.
func (c *workloadCluster) updateTrust(systems []*system) {
	var trust []apiServerTrust
	for _, s := range systems {
		if server, runs := s.apiServer(); runs && server.Issuing != nil {
			t := apiServerTrust{issuing: strings.TrimSpace(string(server.Issuing.Crt)), accepted: string(server.Accepted)}
			if !slices.Contains(trust, t) {
				trust = append(trust, t)
			}
		}
	}
	c.mu.Lock()
	changed := len(trust) > 0 && !slices.Equal(c.trust, trust)
	if changed {
		c.trust = trust
	}
	c.mu.Unlock()
	if !changed {
		return
	}
	for _, s := range systems {
		if !s.isControlPlane() {
			s.updateKubelet()
			s.kick()
		}
	}
}

// authenticate reports whether the kubelet and the API servers trust each other. A worker can be connected to any API server, so every API
// server must accept it. The kubelet of a control plane uses the local API server, which has the same CAs.
//
// Like Talos, it keeps the client certificate for as long as the machine's own configuration accepts the issuer, also across reboots.
func (k *kubelet) authenticate() bool {
	k.mu.Lock()
	roots := k.roots
	k.mu.Unlock()
	if k.s.isControlPlane() || roots == "" {
		return true
	}
	c := k.s.m.fleet.cluster(k.s.clusterID())
	c.mu.Lock()
	servers := c.trust
	c.mu.Unlock()
	issuer := k.s.m.disks.renewKubeletCertificate(roots, servers)
	return !slices.ContainsFunc(servers, func(t apiServerTrust) bool {
		return !strings.Contains(roots, t.issuing) || !strings.Contains(t.accepted, issuer)
	})
}

// renewKubeletCertificate returns the issuer of the kubelet's client certificate. If roots does not contain that issuer, the first trusted
// API server issues a new certificate.
func (s *diskSet) renewKubeletCertificate(roots string, servers []apiServerTrust) string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.kubeletIssuer != "" && strings.Contains(roots, s.kubeletIssuer) {
		return s.kubeletIssuer
	}
	s.kubeletIssuer = ""
	if i := slices.IndexFunc(servers, func(t apiServerTrust) bool { return strings.Contains(roots, t.issuing) }); i >= 0 {
		s.kubeletIssuer = servers[i].issuing
	}
	return s.kubeletIssuer
}
