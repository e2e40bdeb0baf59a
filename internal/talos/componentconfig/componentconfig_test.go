package componentconfig

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

func TestUnusable(t *testing.T) {
	type want = []facts.UnusableSetting
	const controlPlane, invalid = "machine: {type: controlplane}\n", " has a value of the wrong type or format"
	always := func(problem string) want { return want{{Problem: problem}} }
	kubelet := func(fields string) string { return "machine: {type: worker, kubelet: {" + fields + "}}" }
	cluster := func(fields string) string { return controlPlane + "cluster: {" + fields + "}" }
	document := func(kind, fields string) string {
		return controlPlane + "---\n{apiVersion: v1alpha1, kind: " + kind + ", " + fields + "}"
	}
	for name, tc := range map[string]struct {
		config string
		want   want
	}{
		"NoMachine": {config: "cluster: {}"},
		"Defaults":  {config: controlPlane},
		"ValidKubelet": {config: kubelet(`extraArgs: {v: "2"}, extraConfig: {maxPods: 200, shutdownGracePeriod: 1m, featureGates: {New: true},
  memoryThrottlingFactor: 1, systemReserved: {cpu: "1"}, reservedMemory: [{numaNode: 0, limits: {memory: 1Gi}}], providerID: 123e4567}`)},
		"UnknownField": {kubelet("extraConfig: {maxPodz: 1}"), always(`the kubelet configuration has the unknown field "maxPodz"`)},
		"NestedField": {
			kubelet("extraConfig: {memorySwap: {behavior: x}}"), always(`the kubelet configuration has the unknown field "memorySwap.behavior"`),
		},
		"KubeletDocument": {document("KubeletConfig", "config: {MaxPods: 1}"), always(`the kubelet configuration has the unknown field "MaxPods"`)},
		"QuotedNumber":    {kubelet(`extraConfig: {maxPods: "200"}`), always("maxPods in the kubelet configuration" + invalid)},
		"UnquotedText":    {kubelet("extraConfig: {kubeReserved: {cpu: 1}}"), always("kubeReserved in the kubelet configuration" + invalid)},
		"NumberAsKey":     {kubelet("extraConfig: {kubeReserved: {1: a}}"), always("kubeReserved in the kubelet configuration" + invalid)},
		"HiddenValue":     {kubelet("extraConfig: {syncFrequency: secret}"), always("syncFrequency in the kubelet configuration" + invalid)},
		"ExtremeMemory": {
			kubelet(`extraConfig: {reservedMemory: [{limits: {memory: "1e-999999999"}}]}`),
			always("reservedMemory in the kubelet configuration" + invalid),
		},
		"NewFields": {kubelet("extraConfig: {tlsCurvePreferences: [23], memoryReservationPolicy: None, defaultPodSysctls: {a: b}}"), want{
			{Problem: "tlsCurvePreferences in the kubelet configuration needs Talos v1.13.1", Before: "v1.13.1"},
			{Problem: "memoryReservationPolicy in the kubelet configuration needs Talos v1.13.1", Before: "v1.13.1"},
			{Problem: "defaultPodSysctls in the kubelet configuration needs Talos v1.14.0", Before: "v1.14.0"},
		}},
		"KubeletArg": {kubelet("extraArgs: {cert-dir: x}"), always(`extraArgs of the kubelet has the reserved argument "cert-dir"`)},
		"CredentialProvider": {
			kubelet("credentialProviderConfig: {other: 1, providers: {name: x}}"),
			always("providers in the credential provider configuration" + invalid),
		},
		"AuditPolicy": {
			cluster("apiServer: {auditPolicy: {kind: Policy, rules: [{level: None, user: [a]}]}}"),
			always(`the audit policy has the unknown field "rules[0].user"`),
		},
		"AuditDocument":       {document("KubeAuditPolicyConfig", "configuration: {rule: []}"), always(`the audit policy has the unknown field "rule"`)},
		"AuditPolicyOfWorker": {config: "machine: {type: worker}\ncluster: {apiServer: {auditPolicy: {rule: []}}}"},
		"APIServerArgs": {cluster("apiServer: {extraArgs: {etcd-servers: x, tls-min-version: x, authentication-config: /system/x}}"), want{
			{Problem: `extraArgs of the API server has the reserved argument "tls-min-version"`, Since: "v1.14.0"},
			{Problem: `extraArgs of the API server has the reserved argument "etcd-servers"`},
		}},
		"NodeMask": {cluster("controllerManager: {extraArgs: {node-cidr-mask-size: '25'}}"), want{{
			Problem: "node-cidr-mask-size of the controller manager conflicts with the mask sizes that Talos sets, and must be " +
				"node-cidr-mask-size-ipv4 or node-cidr-mask-size-ipv6", Since: "v1.14.0",
		}}},
		"RepeatedCustomization": {
			"machine: {files: [&a {op: create, path: /etc/cri/conf.d/20-customization.part}, *a, *a]}",
			want{{Problem: "machine.files has /etc/cri/conf.d/20-customization.part more than once", Before: "v1.14.0"}},
		},
		"APIServerMemory": {
			cluster("apiServer: {resources: {requests: {cpu: 2, memory: 1Gi}, limits: {memory: 2GB}}}"),
			always("resources.limits.memory of the API server is not a quantity such as 500m or 2Gi"),
		},
		"Webhook": {
			cluster("apiServer: {authorizationConfig: [{type: Webhook, name: a, webhook: {other: 1, timeout: 3}}]}"),
			always("timeout in an authorization webhook" + invalid),
		},
		"Authentication": {
			document("KubeAuthenticationConfig", "configuration: {another: 1, jwt: {issuer: x}}"),
			always("jwt in the authentication configuration" + invalid),
		},
		"Encryption": {
			document("KubeEtcdEncryptionConfig", "config: {resources: [{provider: []}]}"),
			always(`the etcd encryption configuration has the unknown field "resources[0].provider"`),
		},
		"SecretInKey": {
			document("KubeEtcdEncryptionConfig", "config: {resources: [{providers: [{secretbox: {keys: [{name: a, secret:sesame}]}}]}]}"),
			always("the etcd encryption configuration has an unknown field, which may lack a space after its colon"),
		},
		"SeveralFields": {kubelet("extraConfig: {a: 1, b: 2}"), want{
			{Problem: `the kubelet configuration has the unknown field "a"`}, {Problem: `the kubelet configuration has the unknown field "b"`},
		}},
		"ControllerManager": {cluster(`controllerManager: {extraArgs: {root-ca-file: x}, resources: {limits: {cpu: "1e-999999999"}}}`), want{
			{Problem: `extraArgs of the controller manager has the reserved argument "root-ca-file"`},
			{Problem: "resources.limits.cpu of the controller manager is not a quantity such as 500m or 2Gi"},
		}},
		"Scheduler": {cluster("scheduler: {config: {other: 1, profiles: {}}, extraArgs: {config: x}, resources: {requests: {cpu: x}}}"), want{
			{Problem: "profiles in the scheduler configuration" + invalid},
			{Problem: `extraArgs of the scheduler has the reserved argument "config"`},
			{Problem: "resources.requests.cpu of the scheduler is not a quantity such as 500m or 2Gi"},
		}},
		"Disabled": {
			"machine: {type: controlplane, controlPlane: {scheduler: {disabled: true}, controllerManager: {disabled: true}}}\n" +
				"cluster: {scheduler: {config: {profiles: {}}, extraArgs: {config: x}}, controllerManager: {extraArgs: {root-ca-file: x}}}",
			want{{Problem: "profiles in the scheduler configuration" + invalid, Before: "v1.14.0"}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, err := configloader.NewFromBytes([]byte("version: v1alpha1\n" + tc.config))
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, Unusable(c), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("Unusable(): -want, +got:\n%s", diff)
			}
		})
	}
}
