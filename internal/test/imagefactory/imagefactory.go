// Package imagefactory simulates the HTTP API of the Talos Image Factory. It must never use the product's code for schematics, so that
// tests compare two implementations of the schematic ID.
package imagefactory

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"
)

// A Schematic is a schematic that a client has posted.
type Schematic struct{ ID, Definition string }

// A Server is an Image Factory. It offers the same few extensions and overlays for Talos 1.12 to 1.14.
type Server struct {
	*http.ServeMux

	// OnPost is called with each posted schematic before the response is sent. It is optional, and must be set before the first request.
	OnPost func(Schematic)

	mu     sync.Mutex
	isDown bool
	posted []Schematic
}

// New returns a Server without schematics.
func New() *Server {
	s := &Server{ServeMux: http.NewServeMux()}
	var extensions []map[string]string
	for _, name := range []string{"i915", "intel-ucode", "iscsi-tools", "qemu-guest-agent", "util-linux-tools"} {
		extensions = append(extensions, map[string]string{"name": "siderolabs/" + name, "ref": "registry.example.org/" + name + ":v1"})
	}
	s.handle("GET /version/{version}/extensions/official", list(extensions))
	s.handle("GET /version/{version}/overlays/official",
		list([]map[string]string{{"name": "rpi_generic", "image": "siderolabs/sbc-raspberrypi"}}))
	s.handle("POST /schematics", s.create)
	return s
}

// SetDown starts or ends an outage, in which every request fails with status 503.
func (s *Server) SetDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isDown = down
}

// Posted returns one entry for each accepted POST request.
func (s *Server) Posted() []Schematic {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.posted)
}

func (s *Server) handle(pattern string, next http.HandlerFunc) {
	s.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		down := s.isDown
		s.mu.Unlock()
		if down {
			http.Error(w, "no healthy upstream", http.StatusServiceUnavailable)
			return
		}
		next(w, r)
	})
}

func list(entries []map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		isOffered := func(minor string) bool { return strings.HasPrefix(r.PathValue("version"), minor) }
		if !slices.ContainsFunc([]string{"v1.12.", "v1.13.", "v1.14."}, isOffered) {
			http.NotFound(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(entries) // The client may have disconnected.
	}
}

// create rejects unknown fields but accepts unknown extensions, and keeps their order, as the real factory does.
func (s *Server) create(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Overlay *struct {
			Image   string         `yaml:"image"`
			Name    string         `yaml:"name"`
			Options map[string]any `yaml:"options,omitempty"`
		} `yaml:"overlay,omitempty"`
		Customization struct {
			ExtraKernelArgs  []string            `yaml:"extraKernelArgs,omitempty"`
			SystemExtensions map[string][]string `yaml:"systemExtensions,omitempty"`
		} `yaml:"customization"`
	}
	decoder := yaml.NewDecoder(r.Body)
	decoder.KnownFields(true)
	if err := decoder.Decode(&body); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	canonical, _ := yaml.Marshal(body) // The value was just decoded.
	sum := sha256.Sum256(canonical)
	created := Schematic{ID: hex.EncodeToString(sum[:]), Definition: string(canonical)}
	s.mu.Lock()
	s.posted = append(s.posted, created)
	s.mu.Unlock()
	if s.OnPost != nil {
		s.OnPost(created)
	}
	w.WriteHeader(http.StatusCreated)
	_ = json.NewEncoder(w).Encode(map[string]string{"id": created.ID, "schematic": created.Definition}) // The client may have disconnected.
}
