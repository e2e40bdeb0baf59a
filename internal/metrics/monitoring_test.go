package metrics

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/crossplane/crossplane-runtime/v2/pkg/reconciler/managed"
	"github.com/crossplane/crossplane-runtime/v2/pkg/statemetrics"
	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/yaml"
)

var rewrite = flag.Bool("rewrite", false, "regenerate cluster/monitoring/prometheusrule.yaml")

const monitoringDir = "../../cluster/monitoring"

const ruleHeader = `# Generated from alerts.yaml by "go test ./internal/metrics -rewrite".
# Add the labels that the ruleSelector of your Prometheus requires.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: provider-ichor
  namespace: crossplane-system
spec:
`

func readMonitoring(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(monitoringDir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestPrometheusRuleHasAllAlerts(t *testing.T) {
	_, groups, _ := strings.Cut(readMonitoring(t, "alerts.yaml"), "\ngroups:\n")
	want := ruleHeader + "  groups:\n" + regexp.MustCompile(`(?m)^.`).ReplaceAllString(groups, "  $0")
	if *rewrite {
		if err := os.WriteFile(filepath.Join(monitoringDir, "prometheusrule.yaml"), []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(want, readMonitoring(t, "prometheusrule.yaml")); diff != "" {
		t.Errorf("run go test ./internal/metrics -rewrite: -want, +got:\n%s", diff)
	}
}

// TestAlertsHaveRunbooks checks that each alert links to a section of the manual that exists.
func TestAlertsHaveRunbooks(t *testing.T) {
	const page = "docs/troubleshooting.md"
	manual, err := os.ReadFile(filepath.Join("..", "..", page))
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert       string
				Annotations map[string]string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(readMonitoring(t, "alerts.yaml")), &file); err != nil {
		t.Fatal(err)
	}
	var alerts, sections []string
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			alerts = append(alerts, rule.Alert)
			want := "https://github.com/maesh/provider-ichor/blob/main/" + page + "#" + strings.ToLower(rule.Alert)
			if got := rule.Annotations["runbook_url"]; got != want {
				t.Errorf("%s: runbook_url = %q, want %q", rule.Alert, got, want)
			}
		}
	}
	if len(alerts) == 0 {
		t.Fatal("alerts.yaml has no alerts")
	}
	for _, heading := range regexp.MustCompile(`(?m)^#+ (Ichor\w+)$`).FindAllStringSubmatch(string(manual), -1) {
		sections = append(sections, heading[1])
	}
	if diff := cmp.Diff(alerts, sections); diff != "" {
		t.Errorf("%s needs one section per alert, in the same order: -alerts, +sections:\n%s", page, diff)
	}
}

// TestPodMonitorHonorsLabels checks that Prometheus does not replace the namespace of a cluster with the namespace of the provider pod.
func TestPodMonitorHonorsLabels(t *testing.T) {
	var monitor struct {
		Spec struct{ PodMetricsEndpoints []map[string]any }
	}
	if err := yaml.Unmarshal([]byte(readMonitoring(t, "podmonitor.yaml")), &monitor); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]map[string]any{{"port": "metrics", "honorLabels": true}}, monitor.Spec.PodMetricsEndpoints); diff != "" {
		t.Errorf("endpoints: -want, +got:\n%s", diff)
	}
}

// TestQueriesKeepClustersApart finds aggregations that would merge clusters with the same name in different namespaces.
func TestQueriesKeepClustersApart(t *testing.T) {
	byCluster := regexp.MustCompile(`by \([^)]*cluster[^)]*\)`)
	for _, name := range []string{"alerts.yaml", "dashboard.json"} {
		for _, grouping := range byCluster.FindAllString(readMonitoring(t, name), -1) {
			if !strings.Contains(grouping, "namespace") {
				t.Errorf("%s aggregates %s, without the namespace", name, grouping)
			}
		}
	}
}

// TestMonitoringUsesOnlyServedMetrics finds a metric, or a label of it, that an alert or the dashboard asks for and that nobody
// serves: such an alert never fires, and nobody notices.
func TestMonitoringUsesOnlyServedMetrics(t *testing.T) {
	labelsOf := served(t)
	for _, name := range []string{"alerts.yaml", "dashboard.json"} {
		text, err := os.ReadFile(filepath.Join("..", "..", "cluster", "monitoring", name))
		if err != nil {
			t.Fatalf("cannot read %q: %v", name, err)
		}
		if name == "dashboard.json" && !json.Valid(text) {
			t.Errorf("%s is no JSON", name)
		}
		asked := unserved(string(text), labelsOf)
		if asked.metrics == 0 {
			t.Errorf("%s asks for no metric that this test could find", name)
		}
		for _, u := range asked.unserved {
			t.Errorf("%s asks for %s, which is not served", name, u)
		}
	}
}

// TestUnservedMetricsAreDetected sees that the check above can fail.
func TestUnservedMetricsAreDetected(t *testing.T) {
	known := map[string]string{"ichor_x_total": "{reason}"}
	for expr, want := range map[string]int{
		`ichor_x_total{reason="a"}`:     0,
		`rate(ichor_x_total[1h])`:       0,
		`ichor_y_total`:                 1,
		`ichor_x_total{cluster="prod"}`: 1,
	} {
		if got := unserved(expr, known); len(got.unserved) != want || got.metrics != 1 {
			t.Errorf("unserved(%q) = %v of %d metrics, want %d of 1", expr, got.unserved, got.metrics, want)
		}
	}
}

type asked struct {
	metrics  int
	unserved []string
}

var (
	metricName = regexp.MustCompile(`\b((?:ichor|crossplane)_[a-z_]+)(\{[^}]*\})?`)
	matcher    = regexp.MustCompile(`([a-z_]+)\s*=`)
	ofDesc     = regexp.MustCompile(`fqName: "([^"]+)".*variableLabels: (\{[^}]*\})`)
)

// unserved finds metrics and labels in a text that are not among the given labels by metric.
func unserved(text string, labelsOf map[string]string) asked {
	var out asked
	for _, m := range metricName.FindAllStringSubmatch(text, -1) {
		out.metrics++
		name := strings.TrimSuffix(m[1], "_bucket") // What a histogram serves.
		labels, ok := labelsOf[name]
		if !ok {
			out.unserved = append(out.unserved, m[1])
			continue
		}
		for _, l := range matcher.FindAllStringSubmatch(m[2], -1) {
			if !strings.Contains(labels, l[1]) {
				out.unserved = append(out.unserved, m[1]+" by "+l[1])
			}
		}
	}
	return out
}

// served are the metrics of the provider, with their labels.
func served(t *testing.T) map[string]string {
	t.Helper()
	out := map[string]string{}
	d := make(chan *prometheus.Desc, 100)
	r := &describing{into: d}
	if err := Register(r); err != nil {
		t.Fatalf("Register(...): %v", err)
	}
	managed.NewMRMetricRecorder().Describe(d)
	statemetrics.NewMRStateMetrics().Describe(d)
	close(d)
	for desc := range d {
		m := ofDesc.FindStringSubmatch(desc.String())
		if m == nil {
			t.Fatalf("cannot read the description %s", desc)
		}
		out[m[1]] = m[2]
	}
	return out
}

// describing is a registry that only asks what it is given.
type describing struct {
	prometheus.Registerer
	into chan<- *prometheus.Desc
}

func (d *describing) Register(c prometheus.Collector) error {
	c.Describe(d.into)
	return nil
}
