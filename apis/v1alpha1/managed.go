package v1alpha1

import (
	"github.com/crossplane/crossplane-runtime/v2/pkg/resource"
	xpv2 "github.com/crossplane/crossplane/apis/v2/core/v2"
)

// The managed resource methods are written by hand, because the generator version that supports the current Crossplane types cannot be
// verified against the Go checksum database. These assertions ensure that no method is missing.
var (
	_ resource.ModernManaged            = &TalosCluster{}
	_ resource.ManagedList              = &TalosClusterList{}
	_ resource.ModernManaged            = &TalosMachine{}
	_ resource.ManagedList              = &TalosMachineList{}
	_ reconcileRequestHandler           = &TalosCluster{}
	_ reconcileRequestHandler           = &TalosMachine{}
	_ resource.ProviderConfig           = &ProviderConfig{}
	_ resource.ProviderConfig           = &ClusterProviderConfig{}
	_ resource.TypedProviderConfigUsage = &ProviderConfigUsage{}
	_ resource.ProviderConfigUsageList  = &ProviderConfigUsageList{}
)

// A reconcileRequestHandler acknowledges the crossplane.io/reconcile-requested-at annotation. The managed reconciler expects these
// methods on the managed resource. Without them, it handles a request but never acknowledges it.
type reconcileRequestHandler interface {
	GetLastHandledReconcileAt() string
	SetLastHandledReconcileAt(token string)
}

// GetCondition returns the condition of the given type from this TalosCluster.
func (c *TalosCluster) GetCondition(ct xpv2.ConditionType) xpv2.Condition {
	return c.Status.GetCondition(ct)
}

// SetConditions sets the given conditions on this TalosCluster.
func (c *TalosCluster) SetConditions(cs ...xpv2.Condition) { c.Status.SetConditions(cs...) }

// GetManagementPolicies returns the management policies of this TalosCluster.
func (c *TalosCluster) GetManagementPolicies() xpv2.ManagementPolicies {
	return c.Spec.ManagementPolicies
}

// SetManagementPolicies sets the management policies of this TalosCluster.
func (c *TalosCluster) SetManagementPolicies(p xpv2.ManagementPolicies) {
	c.Spec.ManagementPolicies = p
}

// GetProviderConfigReference returns the provider config reference of this TalosCluster.
func (c *TalosCluster) GetProviderConfigReference() *xpv2.ProviderConfigReference {
	return c.Spec.ProviderConfigReference
}

// SetProviderConfigReference sets the provider config reference of this TalosCluster.
func (c *TalosCluster) SetProviderConfigReference(p *xpv2.ProviderConfigReference) {
	c.Spec.ProviderConfigReference = p
}

// GetWriteConnectionSecretToReference returns the connection Secret reference of this TalosCluster.
func (c *TalosCluster) GetWriteConnectionSecretToReference() *xpv2.LocalSecretReference {
	return c.Spec.WriteConnectionSecretToReference
}

// SetWriteConnectionSecretToReference sets the connection Secret reference of this TalosCluster.
func (c *TalosCluster) SetWriteConnectionSecretToReference(s *xpv2.LocalSecretReference) {
	c.Spec.WriteConnectionSecretToReference = s
}

// GetLastHandledReconcileAt returns the token of the last reconcile request that was handled.
func (c *TalosCluster) GetLastHandledReconcileAt() string {
	return c.Status.GetLastHandledReconcileAt()
}

// SetLastHandledReconcileAt sets the token of the last reconcile request that was handled.
func (c *TalosCluster) SetLastHandledReconcileAt(token string) {
	c.Status.SetLastHandledReconcileAt(token)
}

// GetItems returns the items of this TalosClusterList.
func (l *TalosClusterList) GetItems() []resource.Managed {
	items := make([]resource.Managed, len(l.Items))
	for i := range l.Items {
		items[i] = &l.Items[i]
	}
	return items
}

// GetCondition returns the condition of the given type from this TalosMachine.
func (m *TalosMachine) GetCondition(ct xpv2.ConditionType) xpv2.Condition {
	return m.Status.GetCondition(ct)
}

// SetConditions sets the given conditions on this TalosMachine.
func (m *TalosMachine) SetConditions(cs ...xpv2.Condition) { m.Status.SetConditions(cs...) }

// GetManagementPolicies returns the management policies of this TalosMachine.
func (m *TalosMachine) GetManagementPolicies() xpv2.ManagementPolicies {
	return m.Spec.ManagementPolicies
}

// SetManagementPolicies sets the management policies of this TalosMachine.
func (m *TalosMachine) SetManagementPolicies(p xpv2.ManagementPolicies) {
	m.Spec.ManagementPolicies = p
}

// GetProviderConfigReference returns the provider config reference of this TalosMachine.
func (m *TalosMachine) GetProviderConfigReference() *xpv2.ProviderConfigReference {
	return m.Spec.ProviderConfigReference
}

// SetProviderConfigReference sets the provider config reference of this TalosMachine.
func (m *TalosMachine) SetProviderConfigReference(p *xpv2.ProviderConfigReference) {
	m.Spec.ProviderConfigReference = p
}

// GetWriteConnectionSecretToReference returns the connection Secret reference of this TalosMachine.
func (m *TalosMachine) GetWriteConnectionSecretToReference() *xpv2.LocalSecretReference {
	return m.Spec.WriteConnectionSecretToReference
}

// SetWriteConnectionSecretToReference sets the connection Secret reference of this TalosMachine.
func (m *TalosMachine) SetWriteConnectionSecretToReference(s *xpv2.LocalSecretReference) {
	m.Spec.WriteConnectionSecretToReference = s
}

// GetLastHandledReconcileAt returns the token of the last reconcile request that was handled.
func (m *TalosMachine) GetLastHandledReconcileAt() string {
	return m.Status.GetLastHandledReconcileAt()
}

// SetLastHandledReconcileAt sets the token of the last reconcile request that was handled.
func (m *TalosMachine) SetLastHandledReconcileAt(token string) {
	m.Status.SetLastHandledReconcileAt(token)
}

// GetItems returns the items of this TalosMachineList.
func (l *TalosMachineList) GetItems() []resource.Managed {
	items := make([]resource.Managed, len(l.Items))
	for i := range l.Items {
		items[i] = &l.Items[i]
	}
	return items
}

// GetCondition returns the condition of the given type from this ProviderConfig.
func (p *ProviderConfig) GetCondition(ct xpv2.ConditionType) xpv2.Condition {
	return p.Status.GetCondition(ct)
}

// SetConditions sets the given conditions on this ProviderConfig.
func (p *ProviderConfig) SetConditions(cs ...xpv2.Condition) { p.Status.SetConditions(cs...) }

// GetUsers returns the user count of this ProviderConfig.
func (p *ProviderConfig) GetUsers() int64 { return p.Status.Users }

// SetUsers sets the user count of this ProviderConfig.
func (p *ProviderConfig) SetUsers(i int64) { p.Status.Users = i }

// GetCondition returns the condition of the given type from this ClusterProviderConfig.
func (p *ClusterProviderConfig) GetCondition(ct xpv2.ConditionType) xpv2.Condition {
	return p.Status.GetCondition(ct)
}

// SetConditions sets the given conditions on this ClusterProviderConfig.
func (p *ClusterProviderConfig) SetConditions(cs ...xpv2.Condition) { p.Status.SetConditions(cs...) }

// GetUsers returns the user count of this ClusterProviderConfig.
func (p *ClusterProviderConfig) GetUsers() int64 { return p.Status.Users }

// SetUsers sets the user count of this ClusterProviderConfig.
func (p *ClusterProviderConfig) SetUsers(i int64) { p.Status.Users = i }

// GetProviderConfigReference returns the provider config reference of this ProviderConfigUsage.
func (p *ProviderConfigUsage) GetProviderConfigReference() xpv2.ProviderConfigReference {
	return p.ProviderConfigReference
}

// SetProviderConfigReference sets the provider config reference of this ProviderConfigUsage.
func (p *ProviderConfigUsage) SetProviderConfigReference(r xpv2.ProviderConfigReference) {
	p.ProviderConfigReference = r
}

// GetResourceReference returns the managed resource reference of this ProviderConfigUsage.
func (p *ProviderConfigUsage) GetResourceReference() xpv2.TypedReference { return p.ResourceReference }

// SetResourceReference sets the managed resource reference of this ProviderConfigUsage.
func (p *ProviderConfigUsage) SetResourceReference(r xpv2.TypedReference) { p.ResourceReference = r }

// GetItems returns the items of this ProviderConfigUsageList.
func (l *ProviderConfigUsageList) GetItems() []resource.ProviderConfigUsage {
	items := make([]resource.ProviderConfigUsage, len(l.Items))
	for i := range l.Items {
		items[i] = &l.Items[i]
	}
	return items
}
