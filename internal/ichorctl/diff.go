package ichorctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/ichorctl/preview"
)

// errDiffers ends a diff that has printed differences and was run with --exit-code.
var errDiffers = errors.New("the manifests differ")

func (c *Call) newDiffCommand() *cobra.Command {
	var files, against []string
	output, exitCode, isStrict := "", false, false
	cmd := &cobra.Command{
		Use:   "diff -f FILE [cluster]",
		Short: "Preview how manifests would change each machine",
		Long: "Preview how manifests would change each machine, without applying them.\n\n" +
			"The files can contain TalosClusters, TalosMachines, topologies and claims. By default, they are compared with the objects\n" +
			"in the management cluster. With --against, they are compared with other files and no cluster is needed, which is useful\n" +
			"in pull request checks. The command does not read Secrets or print secret values.\n\n" +
			"Patches in ConfigMaps are read from the files, and from the management cluster unless you use --against. A patch whose\n" +
			"ConfigMap is not available is listed but not compared.\n\n" +
			"The sources of add-ons are validated if they are in the files. A change of a source does not affect a finished add-on.\n\n" +
			"For a topology that uses a TalosMachineClass, the output lists the VMs to create, delete and replace. Classes are read like\n" +
			"ConfigMaps. If the files contain a class, the output includes every topology in the management cluster that uses it. If a\n" +
			"topology cannot use its class, the output gives the reason and the exit code is 1. With --against, the VM names are estimates.\n\n" +
			"If the versions need several upgrades, the output lists them. The command then checks the patches against each one, and queries\n" +
			"the registries for the images.\n\n" +
			"The command rejects manifests that the schema or the admission webhook would reject. It does not check permissions, machine\n" +
			"policies or the safety checks for a removal. Removed and added machines are listed first.\n\n" +
			"Exit codes:\n" +
			"  0    the manifests are valid\n" +
			"  1    the manifests are invalid, have a warning with --strict, or an error occurred\n" +
			"  2    with --exit-code: the manifests are valid and change a cluster or machine",
		Example: fmt.Sprintf("  %[1]s diff -f prod.yaml\n  git show main:prod.yaml | %[1]s diff -f prod.yaml --against -\n"+
			"  %[1]s diff -f clusters/ --against ../main/clusters/ --exit-code", c.Name),
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: c.completeNames(clusters),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(files) == 0 {
				return errors.New("specify the manifests with -f. To see changes that are applied but not yet rolled out, run: " +
					c.Name + " status")
			}
			all, err := c.computeDiffs(cmd.Context(), files, against, args)
			if err != nil {
				return err
			}
			return cmp.Or(c.print(output, all, func() string { return c.newPrinter().diffs(all) }), diffResult(all, isStrict, exitCode))
		},
	}
	cmd.Flags().StringSliceVarP(&files, "filename", "f", nil, "YAML or JSON files, or directories, to preview; use - for standard input")
	cmd.Flags().StringSliceVar(&against, "against", nil,
		"Files or directories to compare with instead of the management cluster; use - for standard input")
	cmd.Flags().StringVarP(&output, "output", "o", "", "Output format: json or yaml")
	cmd.Flags().BoolVar(&exitCode, "exit-code", false, "Exit with 2 if the manifests change anything")
	cmd.Flags().BoolVar(&isStrict, "strict", false, "Exit with 1 if there is a warning, or if a machine would refuse its change")
	return cmd
}

// diffResult returns the error that determines the exit code.
func diffResult(all []preview.Diff, isStrict, failsOnChange bool) error {
	isRefused := func(c preview.Change) bool { return c.Effect == preview.Refused }
	isSuspect := func(d preview.Diff) bool {
		return len(d.Warnings) > 0 || slices.ContainsFunc(d.Changes, isRefused) || (d.Path != nil && len(d.Path.Missing) > 0)
	}
	switch {
	case slices.ContainsFunc(all, func(d preview.Diff) bool { return len(d.Problems) > 0 }):
		return errors.New("a topology cannot use its TalosMachineClass")
	case isStrict && slices.ContainsFunc(all, isSuspect):
		return errors.New("the manifests have warnings, and --strict is set")
	case failsOnChange && slices.ContainsFunc(all, func(d preview.Diff) bool { return !d.IsEmpty() }):
		return errDiffers
	}
	return nil
}

func (c *Call) computeDiffs(ctx context.Context, files, against, only []string) ([]preview.Diff, error) {
	if slices.Contains(files, "-") && slices.Contains(against, "-") {
		return nil, errors.New("only one of -f and --against can read standard input")
	}
	ns, err := c.manifestNamespace()
	if err != nil {
		return nil, err
	}
	after, previous := &preview.Files{Namespace: ns}, &preview.Files{Namespace: ns, Lenient: true}
	if err := c.loadManifests(ctx, after, files); err != nil {
		return nil, err
	}
	if err := c.loadManifests(ctx, previous, against); err != nil {
		return nil, fmt.Errorf("--against: %w", err)
	}
	existing := map[client.ObjectKey]preview.ClusterObjects{}
	for _, key := range preview.Clusters(after, previous) {
		existing[key] = previous.Previous(key)
	}
	if len(against) == 0 {
		if existing, err = c.readAffectedClusters(ctx, after, only); err != nil {
			return nil, err
		}
		after.StoredSecrets = func(key client.ObjectKey, s *corev1.Secret) error { return c.kube.Get(ctx, key, s) }
		after.IntermediateVersions = func(of *v1alpha1.TalosCluster) v1alpha1.IntermediateVersions { return c.intermediateVersions(ctx, of) }
	}
	all, err := compareClusters(ctx, after, existing, only)
	c.checkImages(ctx, pathsOf(all)...)
	return all, err
}

// compareClusters returns the diff of each cluster in order, or of the cluster named in only.
func compareClusters(
	ctx context.Context,
	after *preview.Files,
	existing map[client.ObjectKey]preview.ClusterObjects,
	only []string,
) ([]preview.Diff, error) {
	all := []preview.Diff{}
	byName := func(a, b client.ObjectKey) int { return cmp.Compare(a.String(), b.String()) }
	for _, key := range slices.SortedFunc(maps.Keys(existing), byName) {
		if len(only) > 0 && only[0] != key.Name {
			continue
		}
		d, err := after.Compare(ctx, key, existing[key])
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	switch {
	case len(all) == 0 && len(only) > 0:
		return nil, fmt.Errorf("the files contain no object of cluster %q", only[0])
	case len(all) == 0 && !after.HasClasses():
		return nil, errors.New("the files contain no TalosCluster, TalosMachine, topology or claim, and no ConfigMap that one of them uses")
	}
	return all, nil
}

// readAffectedClusters reads the clusters that the files describe, and the clusters that use a ConfigMap or a class in the files.
func (c *Call) readAffectedClusters(
	ctx context.Context, files *preview.Files, only []string,
) (map[client.ObjectKey]preview.ClusterObjects, error) {
	if _, err := c.open(); err != nil {
		return nil, err
	}
	described := preview.Clusters(files)
	candidates, err := c.listClusterKeys(ctx, files.SourceNamespaces())
	if err != nil {
		return nil, err
	}
	topologies := c.readClassUsers(ctx, files, described)
	for i := range topologies.Items {
		if t := &topologies.Items[i]; files.HasClassFor(t.Spec) {
			described = append(described, client.ObjectKey{Namespace: t.GetNamespace(), Name: t.GetName()})
		}
	}
	all := map[client.ObjectKey]preview.ClusterObjects{}
	for _, key := range slices.Concat(described, candidates) {
		if _, isRead := all[key]; isRead || len(only) > 0 && only[0] != key.Name {
			continue
		}
		d, err := c.getClusterObjects(ctx, key)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(described, key) && !files.HasSourceFor(key.Namespace, d) {
			continue
		}
		if err := c.addClassObjects(ctx, files, key, topologies.Find(key.Namespace, key.Name), &d); err != nil {
			return nil, err
		}
		if d.ConfigMaps, err = c.getConfigMaps(ctx, key.Namespace, files.ConfigMapNames(key, d)); err != nil {
			return nil, err
		}
		all[key] = d
	}
	return all, nil
}

// listClusterKeys lists the TalosClusters in the namespaces. It prints a warning for each namespace that the user may not read.
func (c *Call) listClusterKeys(ctx context.Context, namespaces []string) ([]client.ObjectKey, error) {
	var keys []client.ObjectKey
	for _, ns := range namespaces {
		l := &v1alpha1.TalosClusterList{}
		if err := c.kube.List(ctx, l, client.InNamespace(ns)); kerrors.IsForbidden(err) {
			fmt.Fprintf(c.Err, "warning: you may not list the TalosClusters in namespace %q, so its ConfigMaps may affect more clusters\n", ns)
		} else if err != nil {
			return nil, fmt.Errorf("cannot list the TalosClusters in namespace %q: %w", ns, err)
		}
		for i := range l.Items {
			keys = append(keys, client.ObjectKeyFromObject(&l.Items[i]))
		}
	}
	return keys, nil
}

// getConfigMaps reads ConfigMaps from the management cluster. It omits those that do not exist or that the user may not read.
func (c *Call) getConfigMaps(ctx context.Context, namespace string, names []string) (preview.ConfigMaps, error) {
	all := preview.ConfigMaps{}
	for _, name := range names {
		cm := &corev1.ConfigMap{}
		switch err := c.kube.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, cm); {
		case err == nil:
			all[name] = cm
		case !kerrors.IsNotFound(err) && !kerrors.IsForbidden(err):
			return nil, fmt.Errorf("cannot get ConfigMap %q: %w", name, err)
		}
	}
	return all, nil
}

// getClusterObjects reads a TalosCluster and its TalosMachines from the management cluster. Objects that do not exist are omitted.
func (c *Call) getClusterObjects(ctx context.Context, key client.ObjectKey) (preview.ClusterObjects, error) {
	d, is := preview.ClusterObjects{Machines: map[string]*v1alpha1.TalosMachine{}}, &v1alpha1.TalosCluster{}
	if err := c.kube.Get(ctx, key, is); client.IgnoreNotFound(err) != nil {
		return d, fmt.Errorf("cannot get TalosCluster %q: %w", key.Name, err)
	} else if err == nil {
		d.Cluster = is
	}
	l := &v1alpha1.TalosMachineList{}
	if err := c.kube.List(ctx, l, client.InNamespace(key.Namespace)); err != nil {
		return d, fmt.Errorf("cannot list the machines of cluster %q: %w", key.Name, err)
	}
	for i := range l.Items {
		if l.Items[i].ClusterName() == key.Name {
			d.Machines[l.Items[i].GetName()] = &l.Items[i]
		}
	}
	return d, nil
}

func (p *printer) diffs(all []preview.Diff) string {
	if len(all) == 0 {
		p.linef("No topology uses a TalosMachineClass in the files")
	}
	for _, d := range all {
		name := d.Cluster
		if slices.ContainsFunc(all, func(o preview.Diff) bool { return o.Namespace != d.Namespace }) {
			name = d.Namespace + "/" + name
		}
		switch {
		case d.IsNew:
			p.linef("%s  new cluster", p.colorize(bold, name))
		case len(d.Changes) == 0:
			p.linef("%s  no machine would change", p.colorize(bold, name))
		default:
			p.linef("%s", p.colorize(bold, name))
		}
		for _, problem := range d.Problems {
			p.linef("  %s", p.colorize(red, "! "+problem.Group+": "+problem.Reason))
			p.wrap("    ", problem.Message)
		}
		for _, change := range d.Changes {
			p.change(change)
		}
		if len(d.Fields) > 0 {
			p.wrap("  ", "cluster settings that change: "+strings.Join(d.Fields, ", "))
		}
		p.path("  ", d.Path)
		for _, warning := range d.Warnings {
			p.wrapAfter("  "+p.colorize(yellow, "warning: "), "    ", warning)
		}
		for _, note := range d.Notes {
			p.wrap("  ", note)
		}
	}
	return p.String()
}

var effectColors = map[preview.Effect]color{
	preview.Wipes: red, preview.Refused: red, preview.Reboots: yellow, preview.MayReboot: yellow, preview.Removes: yellow,
	preview.DeletesVM: red, preview.DeletesUnusedVM: yellow, preview.ReplacesVM: red, preview.MayReplaceVM: yellow,
}

func (p *printer) change(change preview.Change) {
	effect := string(change.Effect)
	if change.Effect == preview.Restarts {
		effect += " the " + strings.Join(change.Restarted, ", the ")
	}
	p.linef("  %s: %s", p.colorize(effectColors[change.Effect], effect), strings.Join(change.Machines, ", "))
	for line := range strings.Lines(change.Diff) {
		p.linef("    %s", strings.TrimRight(line, "\n"))
	}
	for _, patch := range change.Unread {
		p.wrap("    ", patch+" is stored in a Secret and was not compared")
	}
	for _, patch := range change.Unavailable {
		p.wrap("    ", patch+" is stored in a ConfigMap that is not available and was not compared")
	}
}
