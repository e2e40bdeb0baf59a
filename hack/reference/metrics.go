package main

import (
	"errors"
	"fmt"
	"go/ast"
	"io"
	"strings"
)

// writeMetrics documents the name, labels and help text of each metric.
func writeMetrics(w io.Writer) error {
	files, err := parse("internal/metrics", "metrics.go")
	if err != nil {
		return err
	}
	values := constants(files)
	fmt.Fprint(w, "# Metrics\n\nThe provider serves these metrics, and also the standard metrics of crossplane-runtime "+
		"(`crossplane_managed_resource_*`) and controller-runtime.\n\n| Metric | Description |\n|---|---|\n")
	found := 0
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) != 2 {
				return true
			}
			opts, ok := call.Args[0].(*ast.CompositeLit)
			if !ok {
				return true
			}
			fields := map[string]string{}
			for _, e := range opts.Elts {
				if kv, ok := e.(*ast.KeyValueExpr); ok {
					fields[fmt.Sprint(kv.Key)], _ = evaluate(kv.Value, values)
				}
			}
			if fields["Name"] == "" || fields["Help"] == "" {
				return true
			}
			found++
			fmt.Fprintf(w, "| `%s_%s%s` | %s |\n", fields["Namespace"], fields["Name"], labels(call.Args[1]), tableCell(fields["Help"]))
			return true
		})
	}
	if found == 0 {
		return errors.New("cannot find any metric in internal/metrics")
	}
	return nil
}

// labels returns the label names of a metric in PromQL notation.
func labels(e ast.Expr) string {
	list, ok := e.(*ast.CompositeLit)
	if !ok {
		return ""
	}
	var names []string
	for _, l := range list.Elts {
		if name, ok := evaluate(l, nil); ok {
			names = append(names, name)
		}
	}
	return "{" + strings.Join(names, ",") + "}"
}
