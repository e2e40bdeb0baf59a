package main

import (
	"errors"
	"fmt"
	"go/ast"
	"io"
	"slices"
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
			if !ok || !slices.Contains([]string{"counter", "gauge"}, fmt.Sprint(call.Fun)) {
				return true
			}
			name, _ := evaluate(call.Args[0], values)
			help, _ := evaluate(call.Args[2], values)
			found++
			fmt.Fprintf(w, "| `ichor_%s%s` | %s |\n", name, labels(call.Args[1]), tableCell(help))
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
