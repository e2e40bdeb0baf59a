package talos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/protobuf"
	"github.com/cosi-project/runtime/pkg/state"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	configpb "github.com/siderolabs/talos/pkg/machinery/api/resource/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"github.com/siderolabs/talos/pkg/machinery/resources/siderolink"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
)

// System is what the machine's firmware says of it.
type System struct {
	// UUID of SMBIOS, in lower case. Never empty.
	UUID string
}

// Status is how far a machine is.
type Status struct {
	// Stage as Talos names it: booting, installing, maintenance, running, rebooting, shutting down, resetting, upgrading.
	Stage string
	// Ready is Talos's own readiness. It means something in the stages booting and running only, and is true in others.
	Ready bool
	// Unmet are the conditions that keep it from being ready, as "name: reason".
	Unmet []string
	// InstallError is the error that keeps Talos 1.14 or later from installing, such as a missing disk, or empty.
	InstallError string
}

// AwaitsNode reports whether the Node's Ready condition is the only unmet condition.
func (s Status) AwaitsNode() bool {
	return len(s.Unmet) == 1 && strings.HasPrefix(s.Unmet[0], "nodeReady: ")
}

// Config holds a machine's configuration as bytes, exactly as they were once sent, with every key in them.
type Config struct {
	// Active is what the machine runs; nil if it has none.
	Active []byte
	// Persistent is the configuration that was last saved for the next boot. It is nil after a boot from disk, until a configuration is
	// applied in a mode other than try. Use OnDisk to find out what the next boot will load.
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

// Format writes no part of a configuration, whatever the verb: every key of the cluster is in it.
func (Config) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, "talos.Config(redacted)") }

// System reads the machine's identity. It works on blank machines too.
func (c *Client) System(ctx context.Context) (System, error) {
	var out System
	err := c.read(ctx, "read the system information", func(ctx context.Context, n *conn) error {
		r, err := get[*hardware.SystemInformation](ctx, n, hardware.NamespaceName, hardware.SystemInformationType, hardware.SystemInformationID)
		if err != nil {
			return err
		}
		out.UUID = strings.ToLower(r.TypedSpec().UUID)
		if out.UUID == "" {
			return answer(NotFound, "the machine's firmware gives no UUID, so that it cannot be told from another machine")
		}
		return nil
	})
	return out, err
}

// Status reads how far the machine is. It works on blank machines too.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var out Status
	err := c.read(ctx, "read the machine status", func(ctx context.Context, n *conn) error {
		r, err := get[*runtime.MachineStatus](ctx, n, runtime.NamespaceName, runtime.MachineStatusType, runtime.MachineStatusID)
		if err != nil {
			return err
		}
		out = statusOf(r)
		if stage := r.TypedSpec().Stage; stage == runtime.MachineStageBooting || stage == runtime.MachineStageInstalling {
			out.InstallError = installError(ctx, n)
		}
		return nil
	})
	return out, err
}

// installError reads the error of an unattended install. A failed read is ignored: Talos before 1.14 does not have the resource, and
// the result is only displayed.
func installError(ctx context.Context, n *conn) string {
	r, err := get[*runtime.UnattendedInstallStatus](
		ctx, n, runtime.NamespaceName, runtime.UnattendedInstallStatusType, runtime.UnattendedInstallStatusID,
	)
	if err != nil {
		return ""
	}
	return tidy(scrub(r.TypedSpec().Error))
}

func statusOf(r *runtime.MachineStatus) Status {
	spec := r.TypedSpec()
	s := Status{Stage: spec.Stage.String(), Ready: spec.Status.Ready}
	for _, u := range spec.Status.UnmetConditions {
		s.Unmet = append(s.Unmet, u.Name+": "+u.Reason)
	}
	return s
}

// Nodename reads the name under which the machine's kubelet runs. A machine that has none yet answers with the class NotFound.
func (c *Client) Nodename(ctx context.Context) (string, error) {
	var out string
	err := c.read(ctx, "read the name of the Node", func(ctx context.Context, n *conn) error {
		r, err := get[*k8s.Nodename](ctx, n, k8s.NamespaceName, k8s.NodenameType, k8s.NodenameID)
		if err != nil {
			return err
		}
		if out = r.TypedSpec().Nodename; out == "" {
			return answer(NotFound, "the machine has no Node name yet")
		}
		return nil
	})
	return out, err
}

// Version reads the running Talos version, with its leading v. It also works in maintenance mode.
func (c *Client) Version(ctx context.Context) (string, error) {
	var out string
	err := c.read(ctx, "read the Talos version", func(ctx context.Context, n *conn) error {
		m, err := only(n.machine.Version(ctx, &emptypb.Empty{}))
		out = m.GetVersion().GetTag()
		if status.Code(err) == codes.Unimplemented { // Talos 1.12 has only the resource in maintenance mode.
			out, err = versionResource(ctx, n)
		}
		if err != nil {
			return err
		}
		if out == "" {
			return answer(Other, "the machine gave no version")
		}
		return nil
	})
	return out, err
}

func versionResource(ctx context.Context, n *conn) (string, error) {
	md := runtime.NewVersion().Metadata()
	r, err := get[*runtime.Version](ctx, n, md.Namespace(), md.Type(), md.ID())
	if err != nil {
		return "", err
	}
	return r.TypedSpec().Version, nil
}

// bootIDPath is where the kernel tells its boot ID. One larger than maxBootID is none.
const (
	bootIDPath = "/proc/sys/kernel/random/boot_id"
	maxBootID  = 64
)

// BootID reads the ID that the kernel gave this boot. Blank machines do not tell it: their answer has the class Denied.
func (c *Client) BootID(ctx context.Context) (string, error) {
	var out string
	err := c.read(ctx, "read the boot ID", func(ctx context.Context, n *conn) error {
		stream, err := n.machine.Read(ctx, &machineapi.ReadRequest{Path: bootIDPath})
		if err != nil {
			return err
		}
		var b strings.Builder
		for {
			frame, err := stream.Recv()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return err
			}
			//nolint:staticcheck // Talos before 1.14 tells it so.
			if text := frame.GetMetadata().GetError(); text != "" {
				return answer(Other, tidy(scrub(text)))
			}
			if b.Write(frame.GetBytes()); b.Len() > maxBootID {
				return answer(Other, "what the machine gave is no boot ID")
			}
		}
		if out = strings.TrimSpace(b.String()); out == "" {
			return answer(Other, "the machine gave no boot ID")
		}
		return nil
	})
	return out, err
}

// Config reads the machine's configuration, active and persistent, in one call. The bytes are not decoded on the way, so
// that a configuration with documents that only a newer Talos knows can still be read.
func (c *Client) Config(ctx context.Context) (Config, error) {
	var out Config
	err := c.read(ctx, "read the machine configuration", func(ctx context.Context, n *conn) error {
		kind := resource.NewMetadata(config.NamespaceName, config.MachineConfigType, "", resource.VersionUndefined)
		list, err := n.cosi.List(ctx, kind, state.WithListUnmarshalOptions(state.WithSkipProtobufUnmarshal()))
		if err != nil {
			return err
		}
		for _, r := range list.Items {
			raw, err := rawConfig(r)
			if err != nil {
				return err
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
		return nil
	})
	return out, err
}

func rawConfig(r resource.Resource) ([]byte, error) {
	wrapped, ok := r.(*protobuf.Resource)
	if !ok {
		return nil, answer(Other, "the machine configuration has an unexpected form")
	}
	m, err := wrapped.Marshal()
	if err != nil {
		return nil, answer(Other, "the machine configuration cannot be unwrapped")
	}
	var spec configpb.MachineConfigSpec
	if err := proto.Unmarshal(m.GetSpec().GetProtoSpec(), &spec); err != nil {
		return nil, answer(Other, "the machine configuration cannot be unwrapped")
	}
	return spec.GetYamlMarshalled(), nil
}

// schematicExtension is the name of the extension by which an image tells the schematic that it was made from.
const schematicExtension = "schematic"

// An Image is what a machine runs.
type Image struct {
	// Schematic is the ID by which an image factory knows it; empty if none has made it.
	Schematic string
	// Platform that it was made for, such as metal.
	Platform string
	// SecureBoot is true if the machine booted it because it is signed.
	SecureBoot bool
}

// Image reads what the machine runs. It works on blank machines too.
func (c *Client) Image(ctx context.Context) (Image, error) {
	var out Image
	err := c.read(ctx, "read the image that runs", func(ctx context.Context, n *conn) error {
		out = Image{}
		kind := resource.NewMetadata(runtime.NamespaceName, runtime.ExtensionStatusType, "", resource.VersionUndefined)
		list, err := n.cosi.List(ctx, kind)
		if err != nil {
			return err
		}
		for _, r := range list.Items {
			if e, ok := r.(*runtime.ExtensionStatus); ok && e.TypedSpec().Metadata.Name == schematicExtension {
				out.Schematic = e.TypedSpec().Metadata.Version
			}
		}
		platform, err := get[*runtime.PlatformMetadata](ctx, n, runtime.NamespaceName, runtime.PlatformMetadataType, runtime.PlatformMetadataID)
		if err != nil {
			return err
		}
		security, err := get[*runtime.SecurityState](ctx, n, runtime.NamespaceName, runtime.SecurityStateType, runtime.SecurityStateID)
		if err != nil {
			return err
		}
		out.Platform, out.SecureBoot = platform.TypedSpec().Platform, security.TypedSpec().SecureBoot
		return nil
	})
	return out, err
}

// SideroLink reads which host manages the machine by SideroLink, as Omni does; empty if none does.
func (c *Client) SideroLink(ctx context.Context) (string, error) {
	var out string
	err := c.read(ctx, "read who manages the machine", func(ctx context.Context, n *conn) error {
		r, err := get[*siderolink.Status](ctx, n, config.NamespaceName, siderolink.StatusType, siderolink.StatusID)
		if err == nil {
			out = r.TypedSpec().Host
		}
		return err
	})
	if ClassOf(err) == NotFound {
		return "", nil
	}
	return out, err
}

// A Disk is one that Talos could be installed on.
type Disk struct {
	// Device, such as /dev/sda.
	Device string
	// Size in Talos's words, such as 480 GB.
	Size string
	// Model and Transport, such as nvme; empty if the disk does not tell.
	Model, Transport string
	// Rotational is true of a disk that turns.
	Rotational bool
	// Bytes that it holds.
	Bytes uint64
	// Serial, WWID and BusPath tell it from others, whatever device it becomes; empty if the disk does not tell.
	Serial, WWID, BusPath string
}

// Disks reads the disks of the machine that can be written, in the order of their devices. It works on blank machines too. What they
// say is not proven, and cut short if it is long.
func (c *Client) Disks(ctx context.Context) ([]Disk, error) {
	var out []Disk
	err := c.read(ctx, "read the disks", func(ctx context.Context, n *conn) error {
		list, err := n.cosi.List(ctx, resource.NewMetadata(block.NamespaceName, block.DiskType, "", resource.VersionUndefined))
		if err != nil {
			return err
		}
		for _, r := range list.Items {
			d, ok := r.(*block.Disk)
			if !ok {
				return answer(Other, "the resource "+block.DiskType+" has an unexpected form")
			}
			if s := d.TypedSpec(); !s.Readonly && !s.CDROM {
				out = append(out, Disk{
					Device:     brief(s.DevPath),
					Size:       brief(s.PrettySize),
					Model:      brief(s.Model),
					Transport:  brief(s.Transport),
					Rotational: s.Rotational,
					Bytes:      s.Size,
					Serial:     whole(s.Serial),
					WWID:       whole(s.WWID),
					BusPath:    whole(s.BusPath),
				})
			}
		}
		slices.SortFunc(out, func(a, b Disk) int { return strings.Compare(a.Device, b.Device) })
		return nil
	})
	return out, err
}

// SystemDisk reads the device that Talos is installed on. A machine that runs from another medium answers with the class NotFound.
func (c *Client) SystemDisk(ctx context.Context) (string, error) {
	var out string
	err := c.read(ctx, "read which disk Talos is on", func(ctx context.Context, n *conn) error {
		r, err := get[*block.SystemDisk](ctx, n, block.NamespaceName, block.SystemDiskType, block.SystemDiskID)
		if err == nil {
			out = r.TypedSpec().DevPath
		}
		return err
	})
	return out, err
}

// brief is the beginning of a text, as valid UTF-8.
func brief(text string) string {
	const most = 64
	return strings.ToValidUTF8(text[:min(len(text), most)], "")
}

// whole is a text that is of use only if nothing is missing; empty if it is longer than a disk can be selected by.
func whole(text string) string {
	const most = 512
	if len(text) > most || !utf8.ValidString(text) {
		return ""
	}
	return text
}

// A Service is what a machine says of one of its services.
type Service struct {
	// State as Talos names it: Preparing, Waiting, Running, Finished or Failed.
	State string
	// Says is the last event of the service, in Talos's words; empty if it told none.
	Says string
}

// etcdService is the name of that service in Talos.
const etcdService = "etcd"

// EtcdService reads the state of the machine's etcd service. A machine without one, such as a worker, answers with the class
// NotFound.
func (c *Client) EtcdService(ctx context.Context) (Service, error) {
	var out Service
	err := c.read(ctx, "read the state of the etcd service", func(ctx context.Context, n *conn) error {
		m, err := only(n.machine.ServiceList(ctx, &emptypb.Empty{}))
		if err != nil {
			return err
		}
		for _, s := range m.GetServices() {
			if s.GetId() == etcdService {
				out.State = s.GetState()
				if events := s.GetEvents().GetEvents(); len(events) > 0 {
					out.Says = tidy(scrub(events[len(events)-1].GetMsg()))
				}
				return nil
			}
		}
		return answer(NotFound, "the machine has no etcd service")
	})
	return out, err
}

// HasEtcdData reports whether anything lies where the machine's etcd keeps its data. That directory is there, and is what etcd begins with,
// once the etcd service prepares: before, its volume may not be mounted, and an empty one says nothing.
func (c *Client) HasEtcdData(ctx context.Context) (bool, error) {
	has := false
	err := c.read(ctx, "list the data of etcd", func(ctx context.Context, n *conn) error {
		stream, err := n.machine.List(ctx, &machineapi.ListRequest{Root: constants.EtcdDataPath})
		if err != nil {
			return err
		}
		seen, listed := false, false
		for {
			f, err := stream.Recv()
			switch {
			case errors.Is(err, io.EOF) && listed:
				has = seen
				return nil
			case errors.Is(err, io.EOF):
				return answer(Other, "the machine did not list the directory")
			case err != nil:
				return err
			case f.GetError() != "":
				return answer(Other, tidy(scrub(f.GetError())))
			}
			listed = true // The directory itself comes first, as a dot.
			seen = seen || f.GetRelativeName() != "."
		}
	})
	return has, err
}

// get reads one resource, typed.
func get[R resource.Resource](ctx context.Context, n *conn, ns resource.Namespace, t resource.Type, id resource.ID) (R, error) {
	var zero R
	r, err := n.cosi.Get(ctx, resource.NewMetadata(ns, t, id, resource.VersionUndefined))
	if state.IsNotFoundError(err) {
		return zero, answer(NotFound, "the machine has no "+t+" yet")
	}
	if err != nil {
		return zero, err
	}
	typed, ok := r.(R)
	if !ok {
		return zero, answer(Other, "the resource "+t+" has an unexpected form")
	}
	n.proven.Store(true)
	return typed, nil
}
