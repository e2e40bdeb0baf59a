package ichorctl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/view"
)

// stateOrder sorts the clusters that need attention first.
var stateOrder = []v1alpha1.State{
	v1alpha1.StateDegraded, v1alpha1.StateBlocked, v1alpha1.StateUnknown, v1alpha1.StateWaiting, v1alpha1.StateChanging, v1alpha1.StateHealthy,
}

var stateColors = map[v1alpha1.State]color{
	v1alpha1.StateDegraded: red, v1alpha1.StateBlocked: red, v1alpha1.StateUnknown: yellow, v1alpha1.StateWaiting: yellow,
	v1alpha1.StateChanging: blue, v1alpha1.StateHealthy: green,
}

// fleet formats clusters as a table with one row each. It shows full details if there is only one cluster or if detailed is true.
func (p *printer) fleet(f view.Fleet, detailed bool) string {
	for _, m := range f.Missing {
		p.wrap("", p.colorize(yellow, m))
	}
	switch {
	case len(f.Clusters) == 0 && len(f.Missing) == 0:
		p.linef("No clusters found. Use --all-namespaces to list clusters in all namespaces")
	case len(f.Clusters) == 1 || detailed || p.isWide:
		for _, c := range f.Clusters {
			p.cluster(c)
		}
	default:
		p.clusters(f.Clusters)
	}
	return p.String()
}

func (p *printer) clusters(all []view.Cluster) {
	all = slices.Clone(all)
	slices.SortStableFunc(all, func(a, b view.Cluster) int {
		return cmp.Or(cmp.Compare(slices.Index(stateOrder, a.State), slices.Index(stateOrder, b.State)), cmp.Compare(stageOf(a), stageOf(b)))
	})
	rows := [][]cell{
		{{"CLUSTER", faint}, {"STATE", faint}, {"ETCD", faint}, {"MACHINES", faint}, {"TALOS", faint}, {"KUBERNETES", faint}, {"", faint}},
	}
	for _, c := range all {
		ready := 0
		for _, m := range c.Machines() {
			if m.Ready {
				ready++
			}
		}
		note := ""
		switch causes := slices.Concat(c.Problems, c.Waits); {
		case len(causes) > 0 && c.State != v1alpha1.StateChanging:
			note = fmt.Sprintf("%s: %s", problemSubject(c, causes[0]), causes[0].Reason)
		case c.Activity != "":
			note = c.Activity
		case c.Lock != nil:
			note = fmt.Sprintf("lock held by %[2]s (%[1]s)", c.Lock.For, shortName(c.Lock.Holder))
		case c.Pending != nil:
			note = cmp.Or(c.Pending.Reason, "not created yet")
		case c.VMActivity != nil:
			note = "VMs: " + c.VMActivity.Reason
		}
		rows = append(rows, []cell{
			{c.Namespace + "/" + c.Name, bold},
			{string(c.State), stateColors[c.State]},
			{fmt.Sprintf("%d/%d", c.Etcd.Healthy, c.Etcd.Voters), plain},
			{fmt.Sprintf("%d/%d", ready, len(c.Machines())), plain},
			{c.Talos, plain},
			{c.Kubernetes, plain},
			{note, plain},
		})
	}
	if slices.ContainsFunc(all, func(c view.Cluster) bool { return c.Order != nil }) {
		const column = 2
		rows[0] = slices.Insert(rows[0], column, cell{"STAGE", faint})
		for i, c := range all {
			rows[i+1] = slices.Insert(rows[i+1], column, cell{describeStage(c.Order), plain})
		}
	}
	p.table("", rows)
}

func stageOf(c view.Cluster) int { return cmp.Or(c.Order, &view.Order{}).Stage }

func describeStage(o *view.Order) string {
	if o == nil {
		return ""
	}
	return fmt.Sprint(o.Stage, prefixIfSet(" after ", o.After))
}

// shortName converts a reference such as TalosMachine/cp-1 to machine/cp-1.
func shortName(object string) string { return strings.ToLower(strings.TrimPrefix(object, "Talos")) }

// problemSubject names the objects of a problem as the user has written them.
func problemSubject(c view.Cluster, p view.Problem) string {
	subject := shortName(p.Object)
	if c.IsComposed {
		subject = strings.Replace(subject, "machine/"+c.Name+"-", "machine/", 1)
	}
	if p.Others > 0 {
		subject += fmt.Sprintf(" and %d more", p.Others)
	}
	return subject
}

func (p *printer) cluster(c view.Cluster) {
	head := p.colorize(bold, c.Namespace+"/"+c.Name) + "  " + p.colorize(stateColors[c.State], string(c.State))
	if c.Pending == nil || c.Talos != "" {
		head += fmt.Sprintf("  Talos %s, Kubernetes %s", c.Talos, c.Kubernetes)
	}
	p.linef("%s", head)
	for _, problem := range slices.Concat(c.Problems, c.Waits) {
		mark := "! "
		if problem.State == v1alpha1.StateWaiting {
			mark = "… "
		}
		title := mark + problemSubject(c, problem) + ": " + problem.Reason
		p.linef("\n  %s  %s", p.colorize(stateColors[problem.State], title), p.colorize(faint, p.age(problem.Since)))
		p.wrap("    ", problem.Message)
	}
	p.linef("%s", "")
	if c.Pending == nil {
		p.table("  ", p.summaryRows(c))
	} else {
		p.wrap("  ", "The TalosCluster does not exist. "+describeActivity(c.Pending))
	}
	if c.Pending == nil || len(c.Machines()) > 0 {
		p.machines(c)
	}
	p.vms(c)
	if p.isWide {
		p.machineDetails(c.Machines())
	}
}

// machineDetails lists the values that only some machines have. Machines with the same extensions share a row.
func (p *printer) machineDetails(all []view.Machine) {
	var addresses, extensions [][]cell
	for _, m := range all {
		if m.MaintenanceAddress != "" || m.HardwareAddress != "" {
			addresses = append(addresses, []cell{
				{m.Name, plain}, {prefixIfSet("maintenance ", m.MaintenanceAddress), plain}, {prefixIfSet("hardware ", m.HardwareAddress), plain},
			})
		}
		names := strings.Join(m.Extensions, ", ")
		if i := slices.IndexFunc(extensions, func(row []cell) bool { return row[1].text == names }); i >= 0 {
			extensions[i][0].text += ", " + m.Name
		} else if names != "" {
			extensions = append(extensions, []cell{{m.Name, plain}, {names, plain}})
		}
	}
	if len(addresses) > 0 {
		p.linef("\n  %s", p.colorize(faint, "other addresses"))
		p.table("    ", addresses)
	}
	if len(extensions) > 0 {
		p.linef("\n  %s", p.colorize(faint, "extensions"))
	}
	for _, row := range extensions {
		p.wrap("    ", row[0].text+": "+row[1].text)
	}
}

// summaryRows returns the table rows that describe the cluster as a whole.
func (p *printer) summaryRows(c view.Cluster) [][]cell {
	rows := [][]cell{{{"etcd", faint}, {p.etcd(c.Etcd), plain}}}
	add := func(name, text string) {
		if text != "" {
			rows = append(rows, []cell{{name, faint}, {text, plain}})
		}
	}
	if c.Deleting {
		add("deleted", "cluster teardown is in progress")
	}
	add("activity", c.Activity)
	if o := c.Order; o != nil {
		add("stage", describeStage(o)+prefixIfSet(", with a soak time of ", o.Soak))
		add("waiting", o.Change)
		if o.Followers > 0 {
			add("followers", pluralize(o.Followers, "cluster"))
		}
	}
	add("paused", c.Paused)
	add("resume", c.Resume)
	if c.Lock != nil {
		add("lock", strings.TrimSuffix(fmt.Sprintf("held by %[2]s (%[1]s), for %[3]s",
			c.Lock.For, shortName(c.Lock.Holder), p.age(c.Lock.Since)), ", for "))
	}
	if r := c.Rollout; r != nil {
		text := fmt.Sprintf("%d of %s up to date", r.Updated, pluralize(r.Machines, "machine"))
		if len(r.Changing) > 0 {
			text += ", updating: " + strings.Join(r.Changing, ", ")
		}
		add("rollout", text)
		for i, step := range r.Path {
			add(fmt.Sprintf("step %d", i+1), step+stepState(i+1, r.Step))
		}
	}
	for _, o := range c.Operations {
		text := strings.Join(strings.Fields(fmt.Sprintf("%s, %s %s %s", o.Name, o.Phase, o.Reason, o.Progress)), " ")
		add(strings.ToLower(o.Kind), text+", "+p.age(o.Since)+" ago")
	}
	if c.SnapshotAt != nil {
		add("snapshot", "taken "+p.age(c.SnapshotAt)+" ago")
	}
	if t := c.CredentialsExpireAt; t != nil {
		add("credentials", "expire on "+t.Format("2006-01-02"))
	}
	return rows
}

func (p *printer) etcd(e view.Etcd) string {
	if e.Voters == 0 {
		return cmp.Or(e.Says, "not observed yet")
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%d of %s healthy, quorum %d", e.Healthy, pluralize(e.Voters, "voter"), e.Quorum)
	if e.Leader != "" {
		text.WriteString(", leader " + e.Leader)
	}
	size := int64(0)
	for _, m := range e.Members {
		size = max(size, m.DatabaseMiB)
		for _, a := range m.Alarms {
			fmt.Fprintf(&text, ", alarm %s on %s", a, cmp.Or(m.Machine, m.ID))
		}
	}
	if size > 0 {
		fmt.Fprintf(&text, ", database about %d MiB", size)
	}
	return text.String()
}

func (p *printer) machines(c view.Cluster) {
	p.linef("%s", "")
	p.linef("  %s", p.colorize(faint, "control plane"))
	var rows [][]cell
	for i, m := range c.ControlPlanes {
		rows = append(rows, p.machine(m, branch(i, len(c.ControlPlanes)), c.Etcd.Leader == m.Name))
	}
	p.table("  ", rows)
	for _, pool := range c.Pools {
		same, others := groupWorkers(pool.Machines)
		if p.isWide {
			same, others = nil, pool.Machines
		}
		head := p.colorize(faint, pool.Name)
		if len(same) > 0 {
			head += fmt.Sprintf("  %s %s", pluralize(len(same), "worker"), machineSummary(same[0]))
		}
		p.linef("  %s", head)
		rows = nil
		for i, m := range others {
			rows = append(rows, p.machine(m, branch(i, len(others)), false))
		}
		p.table("  ", rows)
	}
}

func branch(i, of int) string {
	if i == of-1 {
		return "└─"
	}
	return "├─"
}

// groupWorkers separates the largest group of ready, idle workers with the same stage and version from the other workers in a pool.
func groupWorkers(all []view.Machine) (same, others []view.Machine) {
	kinds := map[string]int{}
	for _, m := range all {
		if m.Ready && m.Doing == "" {
			kinds[machineSummary(m)]++
		}
	}
	usual := ""
	for _, m := range all { // Iterate over the slice, so that ties are resolved deterministically.
		if kinds[machineSummary(m)] > kinds[usual] {
			usual = machineSummary(m)
		}
	}
	for _, m := range all {
		if m.Ready && m.Doing == "" && machineSummary(m) == usual {
			same = append(same, m)
		} else {
			others = append(others, m)
		}
	}
	return same, others
}

func machineSummary(m view.Machine) string { return strings.TrimSpace(m.Stage + " " + m.Talos) }

func (p *printer) machine(m view.Machine, branch string, isLeader bool) []cell {
	state, how := m.Stage, green
	if !m.Ready {
		how = yellow
	}
	if m.Stuck {
		how = red
	}
	if m.Work == reasons.OutOfService {
		how = faint
	}
	if !m.Approved {
		state, how = "not approved", faint
	}
	etcd := m.Etcd
	if isLeader {
		etcd = "leader"
	}
	activity := m.Doing
	if activity != "" && m.Since != nil {
		activity += " " + p.age(m.Since)
	}
	row := []cell{{branch + " " + m.Label(), plain}, {cmp.Or(state, "unknown"), how}, {m.Talos, plain}, {etcd, plain}, {activity, how}}
	if p.isWide {
		row = slices.Insert(row, 1, cell{m.Address, plain}, cell{prefixIfSet("node/", m.Node), plain})
	}
	return row
}
