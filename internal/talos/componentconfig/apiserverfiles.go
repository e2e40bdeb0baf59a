package componentconfig

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/apis/apiserver"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	apiserverv1beta1 "k8s.io/apiserver/pkg/apis/apiserver/v1beta1"
	"k8s.io/apiserver/pkg/apis/apiserver/validation"
	"k8s.io/apiserver/pkg/apis/audit"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	auditvalidation "k8s.io/apiserver/pkg/apis/audit/validation"
	authenticationcel "k8s.io/apiserver/pkg/authentication/cel"
	authorizationcel "k8s.io/apiserver/pkg/authorization/cel"
	podsecurityload "k8s.io/pod-security-admission/admission/api/load"
	podsecurityv1 "k8s.io/pod-security-admission/admission/api/v1"
	podsecurityvalidation "k8s.io/pod-security-admission/admission/api/validation"
)

func checkPodSecurity(fields map[string]any) problems {
	return validate("the PodSecurity configuration", fields, strict, func(*podsecurityv1.PodSecurityConfiguration) field.ErrorList {
		data, _ := json.Marshal(fields) // The fields were decoded before.
		loaded, err := podsecurityload.LoadFromData(data)
		if err != nil {
			return field.ErrorList{field.Invalid(field.NewPath("apiVersion or kind"), nil, "")}
		}
		return podsecurityvalidation.ValidatePodSecurityConfiguration(loaded)
	})
}

func checkAudit(c config.Config, args map[string][]string) problems {
	document := c.K8sAuditPolicyConfig()
	if document == nil {
		return nil
	}
	return validate("the audit policy", document.Configuration(), strict, func(p *auditv1.Policy) field.ErrorList {
		policy := &audit.Policy{}
		switch {
		case args["audit-policy-file"] != nil || auditv1.Convert_v1_Policy_To_audit_Policy(p, policy, nil) != nil:
			return nil
		case p.APIVersion != auditv1.SchemeGroupVersion.String() || (p.Kind != "Policy" && p.Kind != ""):
			return field.ErrorList{field.Invalid(field.NewPath("apiVersion or kind"), nil, "")}
		case len(p.Rules) == 0:
			return field.ErrorList{field.Required(field.NewPath("rules"), "")}
		}
		return auditvalidation.ValidatePolicy(policy)
	})
}

func checkEncryption(c config.Config, args map[string][]string) problems {
	document := c.K8sEtcdEncryptionConfig()
	if document == nil {
		return nil
	}
	const file = "the etcd encryption configuration"
	return validate(file, document.EtcdEncryptionConfig(), strict, func(e *apiserverv1.EncryptionConfiguration) field.ErrorList {
		apiserverv1.SetObjectDefaults_EncryptionConfiguration(e)
		converted := &apiserver.EncryptionConfiguration{}
		if apiserverv1.Convert_v1_EncryptionConfiguration_To_apiserver_EncryptionConfiguration(e, converted, nil) != nil {
			return nil
		}
		return validation.ValidateEncryptionConfiguration(converted, last(args, "encryption-provider-config-automatic-reload") == "true")
	})
}

// checkAuthentication ignores the document in the earlier form, in which Talos does not pass its file to the API server.
func checkAuthentication(c config.Config, api config.K8sAPIServerConfig) (found problems) {
	const file = "the authentication configuration"
	switch document := c.K8sAuthenticationConfig(); {
	case document == nil && api.UseAuthenticationConfig():
		found.addf("KubeAPIServerConfig needs a KubeAuthenticationConfig")
	case document == nil:
	case !api.UseAuthenticationConfig():
		return decode[apiserverv1beta1.AuthenticationConfiguration](file, document.Configuration(), lenient)
	default:
		return validate(file, document.Configuration(), strict, func(a *apiserverv1beta1.AuthenticationConfiguration) field.ErrorList {
			converted := &apiserver.AuthenticationConfiguration{}
			if apiserverv1beta1.Convert_v1beta1_AuthenticationConfiguration_To_apiserver_AuthenticationConfiguration(a, converted, nil) != nil {
				return nil
			}
			return validation.ValidateAuthenticationConfiguration(noCompiler{}, converted, nil)
		})
	}
	return found
}

// checkProbes reports an API server that rejects the anonymous probes of the kubelet.
func checkProbes(c config.Config, api config.K8sAPIServerConfig) (found problems) {
	var a apiserverv1beta1.AuthenticationConfiguration
	document := c.K8sAuthenticationConfig()
	if document == nil || !api.UseAuthenticationConfig() || !api.StartupProbesEnabled() ||
		runtime.DefaultUnstructuredConverter.FromUnstructured(document.Configuration(), &a) != nil || a.Anonymous == nil {
		return nil
	}
	if paths := a.Anonymous.Conditions; !a.Anonymous.Enabled ||
		(len(paths) > 0 && !slices.Contains(paths, apiserverv1beta1.AnonymousAuthCondition{Path: "/livez"})) {
		found.addf("the probes of %s fail, because the KubeAuthenticationConfig denies anonymous requests for /livez", apiServer)
	}
	return found
}

// builtInAuthorizers maps the types of authorizers to the only names that they may have.
var builtInAuthorizers = map[string]string{"Node": "node", "RBAC": "rbac"}

func checkAuthorizers(c config.Config, api config.K8sAPIServerConfig) (found problems) {
	var list []any
	for _, a := range c.K8sAuthorizerConfigs() {
		entry := map[string]any{"type": a.Type(), "name": a.Name()}
		if name := builtInAuthorizers[a.Type()]; name != "" && name != a.Name() {
			found.addf("the authorizer of type %s must have the name %s", a.Type(), name)
		}
		if a.Webhook() != nil {
			entry["webhook"] = a.Webhook()
		}
		list = append(list, entry)
		found = append(found, decode[apiserverv1.WebhookConfiguration]("an authorization webhook", a.Webhook(), lenient)...)
	}
	if list == nil && !api.InjectDefaultAuthorizers() {
		found.addf("KubeAPIServerConfig needs a KubeAuthorizerConfig for each authorizer, such as Node and RBAC")
	}
	args := api.ExtraArgs()
	if list == nil || found != nil || args["authorization-mode"] != nil { // With that argument, Talos passes no file.
		return found
	}
	return validate("the list of authorizers", map[string]any{"authorizers": list}, lenient, validateAuthorizers)
}

// checkBuiltInAuthorizers reports a list with which the API server starts, but may deny the requests of controllers or kubelets.
func checkBuiltInAuthorizers(c config.Config, api config.K8sAPIServerConfig) (found problems) {
	all := c.K8sAuthorizerConfigs()
	for _, kind := range slices.Sorted(maps.Keys(builtInAuthorizers)) {
		hasKind := func(a config.K8sAuthorizerConfig) bool { return a.Type() == kind }
		if len(all) > 0 && !api.InjectDefaultAuthorizers() && !slices.ContainsFunc(all, hasKind) {
			found.addf("no KubeAuthorizerConfig has the type %s, which Kubernetes components need", kind)
		}
	}
	return found
}

func validateAuthorizers(a *apiserverv1.AuthorizationConfiguration) field.ErrorList {
	apiserverv1.SetObjectDefaults_AuthorizationConfiguration(a)
	for _, entry := range a.Authorizers {
		if w := entry.Webhook; w != nil && w.ConnectionInfo.Type == apiserver.AuthorizationWebhookConnectionInfoTypeKubeConfigFile {
			// The validation would look for that file on the host of the provider.
			w.ConnectionInfo = apiserverv1.WebhookConnectionInfo{Type: apiserver.AuthorizationWebhookConnectionInfoTypeInCluster}
		}
	}
	converted := &apiserver.AuthorizationConfiguration{}
	if apiserverv1.Convert_v1_AuthorizationConfiguration_To_apiserver_AuthorizationConfiguration(a, converted, nil) != nil {
		return nil
	}
	repeatable := sets.New(string(apiserver.TypeWebhook))
	known := repeatable.Clone().Insert(slices.Collect(maps.Keys(builtInAuthorizers))...)
	return validation.ValidateAuthorizationConfiguration(noCompiler{}, nil, converted, known, repeatable)
}

// noCompiler accepts every CEL expression. Checking the types of a short expression can take exponential time.
type noCompiler struct{}

func (noCompiler) CompileClaimsExpression(authenticationcel.ExpressionAccessor) (r authenticationcel.CompilationResult, _ error) {
	return r, nil
}

func (noCompiler) CompileUserExpression(authenticationcel.ExpressionAccessor) (r authenticationcel.CompilationResult, _ error) {
	return r, nil
}

func (noCompiler) CompileCELExpression(authorizationcel.ExpressionAccessor) (r authorizationcel.CompilationResult, _ error) {
	return r, nil
}
