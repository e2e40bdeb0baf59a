package talos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/protobuf"
	"github.com/cosi-project/runtime/pkg/state"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	configpb "github.com/siderolabs/talos/pkg/machinery/api/resource/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"github.com/siderolabs/talos/pkg/machinery/resources/siderolink"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

// Status holds the lifecycle stage and the readiness of a machine.
type Status struct {
	// Stage is the Talos stage: booting, installing, maintenance, running, rebooting, shutting down, resetting or upgrading.
	Stage string
	// Ready is the readiness that Talos reports. It is meaningful only in the booting and running stages, and true in all others.
	Ready bool
	// Unmet lists the unmet readiness conditions, as "name: reason".
	Unmet        []string
	Installation Installation
	// InstallError is the error of a failed attempt of that installation. It is empty during the next attempt.
	InstallError string
}

// AwaitsNode reports whether the Node's Ready condition is the only unmet condition.
func (s Status) AwaitsNode() bool {
	return len(s.Unmet) == 1 && strings.HasPrefix(s.Unmet[0], "nodeReady: ")
}

// Config holds the raw configuration of a machine exactly as it was applied, including all secrets.
type Config struct {
	// Active is the running configuration, or nil if the machine has none.
	Active []byte
	// Persistent is the configuration that was last saved for the next boot. It is nil after a boot from disk, until a configuration is
	// applied in a mode other than try. Use OnDisk to get the configuration that the next boot will load.
	Persistent []byte
	// Unmodified is true if there is no Persistent and Active has not been replaced since the machine booted.
	Unmodified bool
}

// OnDisk returns the configuration that the next boot will load. It is unknown if the machine booted from disk and has since only received
// configurations in try mode: Talos has no API that returns the file itself.
func (c Config) OnDisk() (config []byte, known bool) {
	switch {
	case len(c.Persistent) > 0:
		return c.Persistent, true
	case c.Unmodified:
		return c.Active, true
	}
	return nil, false
}

// Format prints a placeholder for every format verb, because a configuration contains all keys of the cluster.
func (Config) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, "talos.Config(redacted)") }

// Status reads the stage and readiness of the machine. It also works in maintenance mode.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return read(ctx, c, "read the machine status", func(ctx context.Context, n *conn) (out Status, _ error) {
		r, err := getResource[*runtime.MachineStatus](ctx, n, runtime.NamespaceName, runtime.MachineStatusType, runtime.MachineStatusID)
		if err != nil {
			return out, err
		}
		if out = statusOf(r); !ReadsInstallation(ctx, out.Stage) {
			return out, nil
		}
		out.Installation, out.InstallError, err = readInstallation(ctx, n)
		return out, err
	})
}

func statusOf(r *runtime.MachineStatus) Status {
	spec := r.TypedSpec()
	s := Status{Stage: spec.Stage.String(), Ready: spec.Status.Ready}
	for _, u := range spec.Status.UnmetConditions {
		s.Unmet = append(s.Unmet, u.Name+": "+u.Reason)
	}
	return s
}

// Nodename reads the Node name that the machine's kubelet uses. It returns a NotFound error if the name is not set yet.
func (c *Client) Nodename(ctx context.Context) (string, error) {
	return read(ctx, c, "read the Node name", func(ctx context.Context, n *conn) (out string, _ error) {
		r, err := getResource[*k8s.Nodename](ctx, n, k8s.NamespaceName, k8s.NodenameType, k8s.NodenameID)
		if err != nil {
			return out, err
		}
		if out = r.TypedSpec().Nodename; out == "" {
			return out, responseError(NotFound, "the machine has no Node name yet")
		}
		return out, nil
	})
}

// Version reads the running Talos version, with its leading v. It also works in maintenance mode.
func (c *Client) Version(ctx context.Context) (string, error) {
	return read(ctx, c, "read the Talos version", func(ctx context.Context, n *conn) (out string, _ error) {
		m, err := singleMessage(n.machine.Version(ctx, &emptypb.Empty{}))
		out = m.GetVersion().GetTag()
		if status.Code(err) == codes.Unimplemented { // In maintenance mode, Talos 1.12 exposes the version only as a resource.
			out, err = versionResource(ctx, n)
		}
		if err != nil {
			return out, err
		}
		if out == "" {
			return out, responseError(Other, "the machine returned no version")
		}
		return out, nil
	})
}

func versionResource(ctx context.Context, n *conn) (string, error) {
	md := runtime.NewVersion().Metadata()
	r, err := getResource[*runtime.Version](ctx, n, md.Namespace(), md.Type(), md.ID())
	if err != nil {
		return "", err
	}
	return r.TypedSpec().Version, nil
}

// bootIDPath is the file in which the kernel exposes the boot ID. Content longer than maxBootID is invalid.
const (
	bootIDPath = "/proc/sys/kernel/random/boot_id"
	maxBootID  = 64
)

// BootID reads the kernel's ID for the current boot. It returns a Denied error in maintenance mode.
func (c *Client) BootID(ctx context.Context) (string, error) {
	const op = "read the boot ID"
	text, err := c.readFile(ctx, op, bootIDPath, maxBootID)
	if text = strings.TrimSpace(text); text == "" && err == nil {
		return "", &Error{Op: op, Address: c.address, Class: Other, Err: errors.New("the machine returned no boot ID")}
	}
	return text, err
}

// maxKernelStatistics limits /proc/stat, which has a line for each CPU and a number for each interrupt.
const maxKernelStatistics = 4 << 20

// BootTime reads when the kernel was started, according to the clock of the machine.
func (c *Client) BootTime(ctx context.Context) (time.Time, error) {
	const op = "read the boot time"
	text, err := c.readFile(ctx, op, "/proc/stat", maxKernelStatistics)
	if err != nil {
		return time.Time{}, err
	}
	var seconds int64
	_, rest, _ := strings.Cut(text, "\nbtime ")
	if _, err := fmt.Sscan(rest, &seconds); err != nil {
		return time.Time{}, &Error{Op: op, Address: c.address, Class: Other, Err: errors.New("the machine returned no boot time")}
	}
	return time.Unix(seconds, 0), nil
}

// readFile returns the content of a file of at most limit bytes.
func (c *Client) readFile(ctx context.Context, op, path string, limit int) (string, error) {
	return read(ctx, c, op, func(ctx context.Context, n *conn) (out string, _ error) {
		stream, err := n.machine.Read(ctx, &machineapi.ReadRequest{Path: path})
		if err != nil {
			return out, err
		}
		var b strings.Builder
		for {
			frame, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				return b.String(), nil
			}
			if err != nil {
				return out, err
			}
			//nolint:staticcheck // Talos before 1.14 reports errors in this deprecated field.
			if text := frame.GetMetadata().GetError(); text != "" {
				return out, responseError(Other, normalizeMessage(redactSecrets(text)))
			}
			if b.Write(frame.GetBytes()); b.Len() > limit {
				return out, responseError(Other, "the machine returned more data than expected")
			}
		}
	})
}

// Config reads the active and the persistent machine configuration in one call. It does not decode them, so it also works for documents
// that only a newer Talos version supports.
func (c *Client) Config(ctx context.Context) (Config, error) {
	return read(ctx, c, "read the machine configuration", func(ctx context.Context, n *conn) (out Config, _ error) {
		kind := resource.NewMetadata(config.NamespaceName, config.MachineConfigType, "", resource.VersionUndefined)
		list, err := n.cosi.List(ctx, kind, state.WithListUnmarshalOptions(state.WithSkipProtobufUnmarshal()))
		if err != nil {
			return out, err
		}
		for _, r := range list.Items {
			raw, err := rawConfig(r)
			if err != nil {
				return out, err
			}
			switch r.Metadata().ID() {
			case config.ActiveID:
				// Talos creates this resource once during boot. Every try, and every revert of a try, increments its version.
				out.Active, out.Unmodified = raw, r.Metadata().Version().Value() == 1
			case config.PersistentID:
				out.Persistent = raw
			}
		}
		out.Unmodified = out.Unmodified && out.Persistent == nil
		return out, nil
	})
}

func rawConfig(r resource.Resource) ([]byte, error) {
	wrapped, ok := r.(*protobuf.Resource)
	if !ok {
		return nil, responseError(Other, "the machine configuration has an unexpected format")
	}
	m, err := wrapped.Marshal()
	if err != nil {
		return nil, responseError(Other, "cannot decode the machine configuration resource")
	}
	var spec configpb.MachineConfigSpec
	if err := proto.Unmarshal(m.GetSpec().GetProtoSpec(), &spec); err != nil {
		return nil, responseError(Other, "cannot decode the machine configuration resource")
	}
	return spec.GetYamlMarshalled(), nil
}

// SideroLink returns the host that manages the machine through SideroLink, such as Omni. It returns an empty string if there is none.
func (c *Client) SideroLink(ctx context.Context) (string, error) {
	out, err := read(ctx, c, "read the SideroLink status", func(ctx context.Context, n *conn) (out string, _ error) {
		r, err := getResource[*siderolink.Status](ctx, n, config.NamespaceName, siderolink.StatusType, siderolink.StatusID)
		if err == nil {
			out = r.TypedSpec().Host
		}
		return out, err
	})
	if ClassOf(err) == NotFound {
		return "", nil
	}
	return out, err
}

// A Disk describes a disk on which Talos can be installed.
type Disk struct {
	// Device is the device path, such as /dev/sda.
	Device string
	// Size is the human-readable size that Talos reports, such as 480 GB.
	Size string
	// Model and Transport (for example nvme) are empty if the disk does not report them.
	Model, Transport string
	// Rotational is true for a spinning disk.
	Rotational bool
	// Bytes is the capacity in bytes.
	Bytes uint64
	// Serial, WWID and BusPath identify the disk regardless of its device path. They are empty if the disk does not report them.
	Serial, WWID, BusPath string
	// Spec has all properties for MatchDisks. It is not truncated, so it must not be displayed.
	Spec block.DiskSpec
}

// Disks reads the writable disks of the machine, sorted by device path. It also works in maintenance mode. The values are untrusted, so
// long values are truncated.
func (c *Client) Disks(ctx context.Context) ([]Disk, error) {
	return read(ctx, c, "read the disks", func(ctx context.Context, n *conn) (out []Disk, _ error) {
		list, err := listResources[*block.Disk](ctx, n, block.NamespaceName, block.DiskType)
		if err != nil {
			return out, err
		}
		for _, d := range list {
			if s := d.TypedSpec(); !s.Readonly && !s.CDROM {
				out = append(out, Disk{
					Device:     truncateLabel(s.DevPath),
					Size:       truncateLabel(s.PrettySize),
					Model:      truncateLabel(s.Model),
					Transport:  truncateLabel(s.Transport),
					Rotational: s.Rotational,
					Bytes:      s.Size,
					Serial:     validIdentifier(s.Serial),
					WWID:       validIdentifier(s.WWID),
					BusPath:    validIdentifier(s.BusPath),
					Spec:       *s,
				})
			}
		}
		slices.SortFunc(out, func(a, b Disk) int { return strings.Compare(a.Device, b.Device) })
		return out, nil
	})
}

// SystemDisk reads the device on which Talos is installed. It returns a NotFound error if the machine runs from another medium, such as
// an ISO.
func (c *Client) SystemDisk(ctx context.Context) (string, error) {
	return read(ctx, c, "read the system disk", func(ctx context.Context, n *conn) (out string, _ error) {
		r, err := getResource[*block.SystemDisk](ctx, n, block.NamespaceName, block.SystemDiskType, block.SystemDiskID)
		if err == nil {
			out = r.TypedSpec().DevPath
		}
		return out, err
	})
}

// truncateLabel shortens text for display and removes invalid UTF-8.
func truncateLabel(text string) string {
	const most = 64
	return strings.ToValidUTF8(text[:min(len(text), most)], "")
}

// validIdentifier returns text unchanged, or an empty string if it is invalid or too long for a disk selector. A truncated identifier
// would be useless.
func validIdentifier(text string) string {
	const most = 512
	if len(text) > most || !utf8.ValidString(text) {
		return ""
	}
	return text
}

// A Service is the status of one Talos service.
type Service struct {
	// State is the Talos service state: Preparing, Waiting, Running, Finished or Failed.
	State string
	// Says is the message of the latest service event, or empty if there is none.
	Says string
	// Unhealthy is true if the last health check of the service has failed, or if its process has stopped since that check.
	Unhealthy bool
}

// etcdService is the ID of the etcd service in Talos.
const etcdService = "etcd"

// EtcdService reads the state of the machine's etcd service. It returns a NotFound error if the machine has no etcd service, as on a
// worker.
func (c *Client) EtcdService(ctx context.Context) (Service, error) {
	return read(ctx, c, "read the state of the etcd service", func(ctx context.Context, n *conn) (out Service, _ error) {
		m, err := singleMessage(n.machine.ServiceList(ctx, &emptypb.Empty{}))
		if err != nil {
			return out, err
		}
		for _, s := range m.GetServices() {
			if s.GetId() == etcdService {
				health := s.GetHealth()
				out.State, out.Unhealthy = s.GetState(), health != nil && !health.GetUnknown() && !health.GetHealthy()
				if events := s.GetEvents().GetEvents(); len(events) > 0 {
					out.Says = normalizeMessage(redactSecrets(events[len(events)-1].GetMsg()))
				}
				return out, nil
			}
		}
		return out, responseError(NotFound, "the machine has no etcd service")
	})
}

// HasEtcdData reports whether the machine's etcd data directory contains any files. The result is reliable only once the etcd service has
// reached the Preparing state. Before that, the volume may not be mounted, and the directory can appear empty.
func (c *Client) HasEtcdData(ctx context.Context) (bool, error) {
	return read(ctx, c, "list the etcd data directory", func(ctx context.Context, n *conn) (has bool, _ error) {
		stream, err := n.machine.List(ctx, &machineapi.ListRequest{Root: constants.EtcdDataPath})
		if err != nil {
			return has, err
		}
		seen, listed := false, false
		for {
			f, err := stream.Recv()
			switch {
			case errors.Is(err, io.EOF) && listed:
				return seen, nil
			case errors.Is(err, io.EOF):
				return has, responseError(Other, "the machine returned no directory listing")
			case err != nil:
				return has, err
			case f.GetError() != "":
				return has, responseError(Other, normalizeMessage(redactSecrets(f.GetError())))
			}
			listed = true // The first entry is the directory itself, named ".".
			seen = seen || f.GetRelativeName() != "."
		}
	})
}

// listResources returns all resources of a type.
func listResources[R resource.Resource](ctx context.Context, n *conn, namespace resource.Namespace, t resource.Type) ([]R, error) {
	list, err := n.cosi.List(ctx, resource.NewMetadata(namespace, t, "", resource.VersionUndefined))
	all := make([]R, len(list.Items))
	for i, r := range list.Items {
		var ok bool
		if all[i], ok = r.(R); !ok {
			return nil, responseError(Other, "resource "+t+" has an unexpected format")
		}
	}
	return all, err
}

// getResource reads one resource and converts it to its Go type.
func getResource[R resource.Resource](ctx context.Context, n *conn, ns resource.Namespace, t resource.Type, id resource.ID) (R, error) {
	var zero R
	r, err := n.cosi.Get(ctx, resource.NewMetadata(ns, t, id, resource.VersionUndefined))
	if state.IsNotFoundError(err) {
		return zero, responseError(NotFound, "the machine has no "+t+" yet")
	}
	if err != nil {
		return zero, err
	}
	typed, ok := r.(R)
	if !ok {
		return zero, responseError(Other, "resource "+t+" has an unexpected format")
	}
	n.isTalos.Store(true)
	return typed, nil
}
