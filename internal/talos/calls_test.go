package talos

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	cosiv1alpha1 "github.com/cosi-project/runtime/api/v1alpha1"
	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/resource/protobuf"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/google/go-cmp/cmp"
	machineapi "github.com/siderolabs/talos/pkg/machinery/api/machine"
	configpb "github.com/siderolabs/talos/pkg/machinery/api/resource/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"github.com/siderolabs/talos/pkg/machinery/resources/siderolink"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/known/emptypb"
)

// running is a machine that answers everything, and a client for it.
func running(t *testing.T) (*machine, *Client) {
	t.Helper()
	ca := newAuthority(t)
	m := start(t, ca.configured(t))
	m.read = []string{"0a1b2c3d-0000-", "4000-8000-000000000001\n"}
	m.unary = func(_ context.Context, method string, _ any) (any, error) {
		r, ok := replies[method]
		if !ok {
			return nil, fmt.Errorf("the test has no reply for %s", method)
		}
		return r, nil
	}
	sys := hardware.NewSystemInformation(hardware.SystemInformationID)
	sys.TypedSpec().UUID = "4C4C4544-0042-3510-8052-B4C04F4D3132"
	m.create(t, sys)
	name := k8s.NewNodename(k8s.NamespaceName, k8s.NodenameID)
	name.TypedSpec().Nodename = "host-1"
	m.create(t, name)
	st := runtime.NewMachineStatus()
	st.TypedSpec().Stage = runtime.MachineStageBooting
	st.TypedSpec().Status.UnmetConditions = []runtime.UnmetCondition{{Name: "services", Reason: "etcd not running"}}
	m.create(t, st)
	for name, annotations := range map[string]any{
		k8s.APIServerID: map[string]any{"talos.dev/config-version": "7", "talos.dev/secrets-version": "2"}, "somebody's": map[string]any{"a": "b"},
	} {
		p := k8s.NewStaticPod(k8s.NamespaceName, name)
		p.TypedSpec().Pod = map[string]any{"metadata": map[string]any{"annotations": annotations}, "spec": map[string]any{
			"containers": []any{map[string]any{"command": []any{"/usr/local/bin/kube-apiserver", "--secure-port=6444"}}},
		}}
		m.create(t, p)
	}
	kubelet := k8s.NewKubeletSpec(k8s.NamespaceName, k8s.KubeletID)
	kubelet.TypedSpec().Image, kubelet.TypedSpec().Args = "kubelet:v1.36.1", []string{"--v=4"}
	kubelet.TypedSpec().Config = map[string]any{"featureGates": map[string]any{"B": true, "A": false}}
	m.create(t, kubelet)
	for _, name := range []string{"11-core-dns", "10-kube-proxy"} {
		carried := k8s.NewManifest(k8s.ControlPlaneNamespaceName, name)
		carried.TypedSpec().Items = []k8s.SingleManifest{{Object: map[string]any{"kind": "ServiceAccount"}}}
		m.create(t, carried)
	}
	inline := k8s.NewManifest(k8s.ControlPlaneNamespaceName, "99-cilium")
	if err := m.resources.Create(t.Context(), inline, state.WithCreateOwner("k8s.ExtraManifestController")); err != nil {
		t.Fatal(err)
	}
	m.create(t, rawMachineConfig(t, config.ActiveID, newerConfig))
	m.create(t, rawMachineConfig(t, config.PersistentID, "staged"))
	m.create(t, rawMachineConfig(t, "maintenance", "other"))
	platform := runtime.NewPlatformMetadataSpec(runtime.NamespaceName, runtime.PlatformMetadataID)
	platform.TypedSpec().Platform = "nocloud"
	m.create(t, platform)
	managed := siderolink.NewStatus()
	managed.TypedSpec().Host = "omni.example.org"
	m.create(t, managed)
	security := runtime.NewSecurityStateSpec(runtime.NamespaceName)
	security.TypedSpec().SecureBoot, security.TypedSpec().BootedWithUKI = true, true
	m.create(t, security)
	for name, version := range map[string]string{"schematic": "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba", "iscsi-tools": "v0.2.0"} {
		e := runtime.NewExtensionStatus(runtime.NamespaceName, name)
		e.TypedSpec().Metadata.Name, e.TypedSpec().Metadata.Version = name, version
		e.TypedSpec().Metadata.Author = "Image Factory (https://factory.example.org:8443/)"
		m.create(t, e)
	}
	return m, pool(t, Options{}).Machine(m.address(), ca.client(t))
}

// newerConfig has documents that the machinery of this module does not know.
const newerConfig = "apiVersion: v1alpha1\nkind: KubeClusterConfig\nfrom: the future\n# with a comment\n"

// rawMachineConfig makes the resource as a newer Talos would: its bytes need not be known here.
func rawMachineConfig(t *testing.T, id, yaml string) resource.Resource {
	t.Helper()
	spec, err := proto.Marshal(&configpb.MachineConfigSpec{YamlMarshalled: []byte(yaml)})
	if err != nil {
		t.Fatal(err)
	}
	md := resource.NewMetadata(config.NamespaceName, config.MachineConfigType, id, resource.VersionUndefined)
	shell, err := protobuf.FromResource(protoResource{md: &md})
	if err != nil {
		t.Fatal(err)
	}
	wire, err := shell.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	wire.Spec = &cosiv1alpha1.Spec{ProtoSpec: spec}
	r, err := protobuf.Unmarshal(wire)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// protoResource is a resource with metadata and nothing else.
type protoResource struct{ md *resource.Metadata }

func (r protoResource) Metadata() *resource.Metadata { return r.md }
func (r protoResource) Spec() any                    { return emptySpec{} }
func (r protoResource) DeepCopy() resource.Resource  { return r }

type emptySpec struct{}

func (emptySpec) MarshalProto() ([]byte, error) { return nil, nil }

var replies = map[string]any{
	"Version": &machineapi.VersionResponse{Messages: []*machineapi.Version{{Version: &machineapi.VersionInfo{Tag: "v1.13.9"}}}},
	"ServiceList": &machineapi.ServiceListResponse{Messages: []*machineapi.ServiceList{{Services: []*machineapi.ServiceInfo{
		{Id: "kubelet", State: "Running"}, {Id: "etcd", State: "Failed", Events: &machineapi.ServiceEvents{Events: []*machineapi.ServiceEvent{
			{Msg: "Running pre state"}, {Msg: "Failed to run pre stage: read tcp 192.0.2.1:45678->192.0.2.9:443: -----BEGIN " +
				"CERTIFICATE-----\nc2VjcmV0\n-----END CERTIFICATE-----"},
		}}},
	}}}},
	"EtcdStatus": &machineapi.EtcdStatusResponse{Messages: []*machineapi.EtcdStatus{{MemberStatus: &machineapi.EtcdMemberStatus{
		MemberId: 11, Leader: 12, RaftTerm: 3, RaftIndex: 100, RaftAppliedIndex: 99, IsLearner: true, Errors: []string{"x"},
	}}}},
	"EtcdMemberList": &machineapi.EtcdMemberListResponse{Messages: []*machineapi.EtcdMembers{{Members: []*machineapi.EtcdMember{
		{Id: 12, Hostname: "cp-2", PeerUrls: []string{"https://192.0.2.12:2380", "https://[2001:db8::2]:2380"}},
		{Id: 11, IsLearner: true, PeerUrls: []string{"::nonsense"}},
	}}}},
	"EtcdAlarmList": &machineapi.EtcdAlarmListResponse{Messages: []*machineapi.EtcdAlarm{{MemberAlarms: []*machineapi.EtcdMemberAlarm{
		{MemberId: 11, Alarm: machineapi.EtcdMemberAlarm_NOSPACE}, {MemberId: 12, Alarm: machineapi.EtcdMemberAlarm_NONE},
	}}}},
	"ApplyConfiguration": &machineapi.ApplyConfigurationResponse{Messages: []*machineapi.ApplyConfiguration{{
		ModeDetails: "Applied configuration without a reboot", Warnings: []string{"careful"},
	}}},
	"Bootstrap":             &machineapi.BootstrapResponse{Messages: []*machineapi.Bootstrap{{}}},
	"EtcdDefragment":        &machineapi.EtcdDefragmentResponse{},
	"EtcdLeaveCluster":      &machineapi.EtcdLeaveClusterResponse{},
	"EtcdRemoveMemberByID":  &machineapi.EtcdRemoveMemberByIDResponse{},
	"EtcdForfeitLeadership": &machineapi.EtcdForfeitLeadershipResponse{},
	"ServiceRestart":        &machineapi.ServiceRestartResponse{},
	"Reset":                 &machineapi.ResetResponse{},
	"Reboot":                &machineapi.RebootResponse{},
	"Rollback":              &machineapi.RollbackResponse{},
	"Shutdown":              &machineapi.ShutdownResponse{},
	"ImagePull":             &machineapi.ImagePullResponse{Messages: []*machineapi.ImagePull{{}}},
}

func TestReads(t *testing.T) {
	m, c := running(t)
	calls := 0
	c.pool.options.OnCall = func(string, string) { calls++ }
	cases := map[string]struct {
		read func(context.Context) (any, error)
		want any
	}{
		"System": {func(ctx context.Context) (any, error) { return c.System(ctx) }, System{UUID: "4c4c4544-0042-3510-8052-b4c04f4d3132"}},
		"Status": {
			func(ctx context.Context) (any, error) { return c.Status(ctx) },
			Status{Stage: "booting", Unmet: []string{"services: etcd not running"}},
		},
		"Version":  {func(ctx context.Context) (any, error) { return c.Version(ctx) }, "v1.13.9"},
		"BootID":   {func(ctx context.Context) (any, error) { return c.BootID(ctx) }, "0a1b2c3d-0000-4000-8000-000000000001"},
		"Nodename": {func(ctx context.Context) (any, error) { return c.Nodename(ctx) }, "host-1"},
		"Config": {
			func(ctx context.Context) (any, error) { return c.Config(ctx) },
			Config{Active: []byte(newerConfig), Persistent: []byte("staged")},
		},
		"Image": {
			func(ctx context.Context) (any, error) { return c.Image(ctx) },
			Image{
				Schematic: "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba", Factory: "factory.example.org:8443",
				Extension: "iscsi-tools", Platform: "nocloud", SecureBoot: true, SystemdBoot: true,
			},
		},
		"EtcdService": {
			func(ctx context.Context) (any, error) { return c.EtcdService(ctx) },
			Service{State: "Failed", Says: "Failed to run pre stage: read: ***"},
		},
		"EtcdStatus": {
			func(ctx context.Context) (any, error) { return c.EtcdStatus(ctx) },
			EtcdStatus{Member: 11, Leader: 12, Term: 3, RaftIndex: 100, AppliedIndex: 99, Learner: true, Errors: []string{"x"}},
		},
		"EtcdMembers": {
			func(ctx context.Context) (any, error) { return c.EtcdMembers(ctx) },
			[]Member{
				{ID: 12, Name: "cp-2", PeerHosts: []string{"192.0.2.12", "2001:db8::2"}},
				{ID: 11, Learner: true, PeerHosts: []string{"::nonsense"}},
			},
		},
		"StaticPods": {
			func(ctx context.Context) (any, error) { return c.StaticPods(ctx) },
			[]StaticPod{{
				Name: "kube-apiserver", Version: "7//2", Port: "6444", Command: []string{"/usr/local/bin/kube-apiserver", "--secure-port=6444"},
			}},
		},
		"Kubelet": {
			func(ctx context.Context) (any, error) { return c.Kubelet(ctx) },
			Kubelet{Image: "kubelet:v1.36.1", Args: []string{"--v=4"}, FeatureGates: []string{"A", "B"}},
		},
		"Manifests": {
			func(ctx context.Context) (any, error) { return c.Manifests(ctx) },
			[]Manifest{
				{Name: "10-kube-proxy", Objects: []map[string]any{{"kind": "ServiceAccount"}}},
				{Name: "11-core-dns", Objects: []map[string]any{{"kind": "ServiceAccount"}}},
				{Name: "99-cilium", FromUser: true},
			},
		},
		"SideroLink": {func(ctx context.Context) (any, error) { return c.SideroLink(ctx) }, "omni.example.org"},
		"EtcdAlarms": {func(ctx context.Context) (any, error) { return c.EtcdAlarms(ctx) }, []Alarm{{Member: 11, Name: "NOSPACE"}}},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			calls = 0
			got, err := tc.read(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			want := 1
			if name == "Status" { // This machine is booting, so the install status is read too.
				want = 2
			}
			if calls != want && name != "Image" { // Observe has a budget of calls. The image is asked for once in a boot.
				t.Errorf("calls: got %d, want %d", calls, want)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}

	for _, md := range m.metadata {
		if len(md.Get("node"))+len(md.Get("nodes")) > 0 {
			t.Errorf("a call asked to be proxied: %v", md)
		}
	}
	for _, r := range m.asked() {
		if r, ok := r.(*machineapi.EtcdMemberListRequest); ok && !r.GetQueryLocal() {
			t.Error("the member list was asked from any member, not from the machine's own")
		}
	}
}

func TestWrites(t *testing.T) {
	cases := map[string]struct {
		write func(context.Context, *Client) error
		want  proto.Message
	}{
		"ApplyAuto": {
			func(ctx context.Context, c *Client) error {
				return c.ApplyConfig(ctx, []byte("x"), Auto)
			},
			&machineapi.ApplyConfigurationRequest{Data: []byte("x"), Mode: machineapi.ApplyConfigurationRequest_AUTO},
		},
		"ApplyNoReboot": {
			func(ctx context.Context, c *Client) error {
				return c.ApplyConfig(ctx, []byte("x"), NoReboot)
			},
			&machineapi.ApplyConfigurationRequest{Data: []byte("x"), Mode: machineapi.ApplyConfigurationRequest_NO_REBOOT},
		},
		"ApplyStaged": {
			func(ctx context.Context, c *Client) error {
				return c.ApplyConfig(ctx, []byte("x"), Staged)
			},
			&machineapi.ApplyConfigurationRequest{Data: []byte("x"), Mode: machineapi.ApplyConfigurationRequest_STAGED},
		},
		"Bootstrap":  {func(ctx context.Context, c *Client) error { return c.Bootstrap(ctx) }, &machineapi.BootstrapRequest{}},
		"Defragment": {func(ctx context.Context, c *Client) error { return c.Defragment(ctx) }, &emptypb.Empty{}},
		"LeaveEtcd":  {func(ctx context.Context, c *Client) error { return c.LeaveEtcd(ctx) }, &machineapi.EtcdLeaveClusterRequest{}},
		"RemoveMember": {
			func(ctx context.Context, c *Client) error { return c.RemoveMember(ctx, 7) },
			&machineapi.EtcdRemoveMemberByIDRequest{MemberId: 7},
		},
		"RestartKubelet": {
			func(ctx context.Context, c *Client) error { return c.RestartKubelet(ctx) }, &machineapi.ServiceRestartRequest{Id: "kubelet"},
		},
		"ForfeitLeadership": {
			func(ctx context.Context, c *Client) error { return c.ForfeitLeadership(ctx) },
			&machineapi.EtcdForfeitLeadershipRequest{},
		},
		"Reset": {
			func(ctx context.Context, c *Client) error {
				return c.Reset(ctx, ResetOptions{Wipe: []string{"STATE", "EPHEMERAL"}})
			},
			&machineapi.ResetRequest{
				Reboot: true,
				Mode:   machineapi.ResetRequest_SYSTEM_DISK,
				SystemPartitionsToWipe: []*machineapi.ResetPartitionSpec{
					{Label: "STATE", Wipe: true}, {Label: "EPHEMERAL", Wipe: true},
				},
			},
		},
		"Reboot": {func(ctx context.Context, c *Client) error { return c.Reboot(ctx, Kexec) }, &machineapi.RebootRequest{}},
		"PowerCycle": {
			func(ctx context.Context, c *Client) error { return c.Reboot(ctx, PowerCycle) },
			&machineapi.RebootRequest{Mode: machineapi.RebootRequest_POWERCYCLE},
		},
		"ForcedReboot": {
			func(ctx context.Context, c *Client) error { return c.Reboot(ctx, Forced) },
			&machineapi.RebootRequest{Mode: machineapi.RebootRequest_FORCE},
		},
		"Shutdown": {func(ctx context.Context, c *Client) error { return c.Shutdown(ctx) }, &machineapi.ShutdownRequest{Force: true}},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			m, c := running(t)
			if err := tc.write(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff([]any{tc.want}, m.asked(), protocmp.Transform()); diff != "" {
				t.Errorf("requests: -want +got:\n%s", diff)
			}
		})
	}
}

// To Talos no volumes means the whole disk. That must never be sent by leaving something out.
func TestInvalidWritesAreNotSent(t *testing.T) {
	m, c := running(t)
	for name, err := range map[string]error{
		"NoVolumes":  c.Reset(t.Context(), ResetOptions{}),
		"NoConfig":   c.ApplyConfig(t.Context(), nil, Auto),
		"NoMode":     c.ApplyConfig(t.Context(), []byte("x"), 0),
		"NoSuchMode": c.ApplyConfig(t.Context(), []byte("x"), 9),
	} {
		if ClassOf(err) != Rejected {
			t.Errorf("%s: class: got %v, want %v", name, ClassOf(err), Rejected)
		}
	}
	if got := m.asked(); len(got) > 0 {
		t.Errorf("sent all the same: %v", got)
	}
}

// TestHasEtcdData: what is not listed may be there.
func TestHasEtcdData(t *testing.T) {
	m, c := running(t)
	root := &machineapi.FileInfo{RelativeName: ".", IsDir: true}
	for name, tc := range map[string]struct {
		files       []*machineapi.FileInfo
		has, failed bool
	}{
		"Empty":      {files: []*machineapi.FileInfo{root}},
		"Member":     {files: []*machineapi.FileInfo{root, {RelativeName: "member", IsDir: true}}, has: true},
		"Unreadable": {files: []*machineapi.FileInfo{root, {RelativeName: "member", Error: "permission denied"}}, failed: true},
		"Nothing":    {failed: true},
	} {
		m.list = map[string][]*machineapi.FileInfo{"/var/lib/etcd": tc.files}
		if has, err := c.HasEtcdData(t.Context()); has != tc.has || (err != nil) != tc.failed {
			t.Errorf("%s: got %v and error %v", name, has, err)
		}
	}
}

func second[T any](_ T, err error) error { return err }

// An answer that says nothing is no answer: zero must not pass for a value.
func TestEmptyResponses(t *testing.T) {
	ca := newAuthority(t)
	m := start(t, ca.configured(t))
	c := pool(t, Options{}).Machine(m.address(), ca.client(t))
	m.unary = func(_ context.Context, method string, _ any) (any, error) {
		return map[string]any{
			"Version":        &machineapi.VersionResponse{Messages: []*machineapi.Version{{}}},
			"ServiceList":    &machineapi.ServiceListResponse{Messages: []*machineapi.ServiceList{{}}},
			"EtcdStatus":     &machineapi.EtcdStatusResponse{Messages: []*machineapi.EtcdStatus{{}}},
			"EtcdMemberList": &machineapi.EtcdMemberListResponse{Messages: []*machineapi.EtcdMembers{{}}},
		}[method], nil
	}
	cases := map[string]struct {
		err  error
		want Class
	}{
		"System":      {second(c.System(t.Context())), NotFound},
		"Status":      {second(c.Status(t.Context())), NotFound},
		"Version":     {second(c.Version(t.Context())), Other},
		"BootID":      {second(c.BootID(t.Context())), Other},
		"Nodename":    {second(c.Nodename(t.Context())), NotFound},
		"EtcdService": {second(c.EtcdService(t.Context())), NotFound},
		"HasEtcdData": {second(c.HasEtcdData(t.Context())), Other},
		"EtcdStatus":  {second(c.EtcdStatus(t.Context())), Other},
		"EtcdMembers": {second(c.EtcdMembers(t.Context())), Other},
		"Manifests":   {second(c.Manifests(t.Context())), NotReady},
		"Kubelet":     {second(c.Kubelet(t.Context())), NotFound},
	}
	for name, tc := range cases {
		if got := ClassOf(tc.err); got != tc.want {
			t.Errorf("%s: class: got %v, want %v: %v", name, got, tc.want, tc.err)
		}
	}
	m.create(t, k8s.NewNodename(k8s.NamespaceName, k8s.NodenameID))
	if err := second(c.Nodename(t.Context())); ClassOf(err) != NotFound {
		t.Errorf("a machine without a Node name: class: got %v, want %v", ClassOf(err), NotFound)
	}
	m.read = []string{strings.Repeat("x", maxBootID+1)}
	if err := second(c.BootID(t.Context())); ClassOf(err) != Other {
		t.Errorf("a boot ID without an end: class: got %v, want %v", ClassOf(err), Other)
	}
}

func TestCredentialsAreNotPrinted(t *testing.T) {
	c := Credentials{CA: []byte("the-ca"), Cert: []byte("the-cert"), Key: []byte("the-key")}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x", "%q"} {
		manifest := Manifest{Objects: []map[string]any{{"token": "the-token"}}}
		for _, v := range []any{c, &c, Config{Active: []byte("the-key")}, manifest, []Manifest{manifest}} {
			got := fmt.Sprintf(verb, v)
			if strings.Contains(got, "the-") || strings.Contains(got, fmt.Sprintf("%x", "the-")) || strings.Contains(got, "0x74, 0x68, 0x65") ||
				strings.Contains(got, "116 104 101") {
				t.Errorf("%s of %T prints %s", verb, v, got)
			}
		}
	}
}

func TestParseTalosconfig(t *testing.T) {
	b64 := base64.StdEncoding.EncodeToString
	const form = "context: home\ncontexts:\n  home:\n    endpoints: [192.0.2.1]\n    ca: %s\n    crt: %s\n    key: %s\n"
	cases := map[string]struct {
		reason, data, problem string
		want                  Credentials
	}{
		"Whole": {
			reason: "The current context has all that is needed.",
			data:   fmt.Sprintf(form, b64([]byte("CA")), b64([]byte("CRT")), b64([]byte("KEY"))),
			want:   Credentials{CA: []byte("CA"), Cert: []byte("CRT"), Key: []byte("KEY")},
		},
		"NoContext": {reason: "The current context does not exist.", data: "context: away\ncontexts: {}\n", problem: `"away" does not exist`},
		"NoKey": {
			reason:  "A part is missing.",
			data:    fmt.Sprintf(form, b64([]byte("CA")), b64([]byte("CRT")), `""`),
			problem: `no valid "key"`,
		},
		"NotBase64": {
			reason:  "A part is broken, and is not shown.",
			data:    fmt.Sprintf(form, b64([]byte("CA")), b64([]byte("CRT")), "hunter2!"),
			problem: `no valid "key"`,
		},
		"NotYAML":     {reason: "It is something else, and is not shown.", data: "hunter2: [", problem: "invalid YAML"},
		"Empty":       {reason: "Nothing is there.", data: "", problem: "talosconfig"},
		"NullContext": {reason: "A context without anything in it.", data: "context: home\ncontexts:\n  home:\n", problem: "home"},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got, err := ParseTalosconfig([]byte(tc.data))
			if tc.problem == "" {
				if err != nil {
					t.Fatalf("\n%s\n%v", tc.reason, err)
				}
				if diff := cmp.Diff(tc.want, got); diff != "" {
					t.Errorf("\n%s\n-want +got:\n%s", tc.reason, diff)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), tc.problem) || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("\n%s\nerror: got %v, want one that says %q and no secret", tc.reason, err, tc.problem)
			}
		})
	}
}

// TestVersionInMaintenanceMode covers Talos 1.12, which implements the Version call only after it has a configuration.
func TestVersionInMaintenanceMode(t *testing.T) {
	m := start(t, newAuthority(t).blank(t))
	c := pool(t, Options{}).Maintenance(m.address(), "")
	if _, err := c.Version(t.Context()); ClassOf(err) != NotFound {
		t.Errorf("Version() without the resource: got %v, want class %v", err, NotFound)
	}
	v := runtime.NewVersion()
	v.TypedSpec().Version = "v1.12.11"
	m.create(t, v)
	if got, err := c.Version(t.Context()); got != "v1.12.11" || err != nil {
		t.Errorf("Version(): got %q, %v, want v1.12.11", got, err)
	}
}

// TestStatusReportsInstallation covers Talos 1.14, which installs itself in stage booting.
func TestStatusReportsInstallation(t *testing.T) {
	for name, tc := range map[string]struct {
		phase          runtime.UnattendedInstallPhase
		cause, process string
		hasSystemDisk  bool
		earlierWrites  uint64
		want           Installation
	}{
		"Failed":           {phase: runtime.UnattendedInstallPhaseFailed, cause: "not found", want: PreparingInstaller},
		"Pulling":          {phase: runtime.UnattendedInstallPhaseInstalling, want: PreparingInstaller},
		"InstallerRuns":    {phase: runtime.UnattendedInstallPhaseInstalling, process: "installer", want: WritingDisk},
		"InstallerEnded":   {phase: runtime.UnattendedInstallPhaseInstalling, hasSystemDisk: true, want: WritingDisk},
		"WaitingForReboot": {phase: runtime.UnattendedInstallPhaseWaitingForReboot, want: WritingDisk},
		"Installed":        {phase: runtime.UnattendedInstallPhaseInstalled, hasSystemDisk: true},
		"NewImage":         {phase: runtime.UnattendedInstallPhaseInstalled, hasSystemDisk: true, earlierWrites: 1},
		"AfterFailure":     {phase: runtime.UnattendedInstallPhaseInstalled, hasSystemDisk: true, earlierWrites: 2, want: InstallerFailed},
	} {
		t.Run(name, func(t *testing.T) {
			m, c := running(t)
			m.unary = func(context.Context, string, any) (any, error) {
				return &machineapi.ProcessesResponse{
					Messages: []*machineapi.Process{{Processes: []*machineapi.ProcessInfo{{Command: tc.process}}}},
				}, nil
			}
			install := runtime.NewUnattendedInstallStatus()
			install.TypedSpec().Phase, install.TypedSpec().Error = tc.phase, tc.cause
			m.create(t, install)
			for range tc.earlierWrites {
				if err := m.resources.Update(t.Context(), install); err != nil {
					t.Fatal(err)
				}
			}
			if tc.hasSystemDisk {
				m.create(t, block.NewSystemDisk(block.NamespaceName, block.SystemDiskID))
			}
			if got, err := c.Status(t.Context()); err != nil || got.Installation != tc.want || got.InstallError != tc.cause {
				t.Errorf("Status() = %+v, %v, want installation %d with error %q", got, err, tc.want, tc.cause)
			}
			if tc.want != InstallerFailed {
				return
			}
			status := runtime.NewMachineStatus()
			status.TypedSpec().Stage = runtime.MachineStageRunning
			if err := m.resources.Destroy(t.Context(), status.Metadata()); err != nil {
				t.Fatal(err)
			}
			m.create(t, status)
			if got, err := c.Status(ForNewMachine(t.Context(), true)); err != nil || got.Installation != tc.want {
				t.Errorf("in stage running: Status() = %+v, %v, want installation %d", got, err, tc.want)
			}
		})
	}
}
