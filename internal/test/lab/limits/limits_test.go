package limits

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

func TestWatch(t *testing.T) {
	for want, tc := range map[string]struct{ timeout, fullAfter time.Duration }{
		"timed out after 1m0s": {timeout: time.Minute, fullAfter: time.Hour},
		"MiB of disk space":    {fullAfter: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			ctx, stop := watch(t.Context(), tc.timeout, func() error {
				if time.Since(start) < tc.fullAfter {
					return checkDisk(".", 0)
				}
				return checkDisk(".", math.MaxUint64)
			})
			defer stop()
			<-ctx.Done()
			if got := context.Cause(ctx); !strings.Contains(got.Error(), want) {
				t.Errorf("cause = %q, want %q", got, want)
			}
		})
	}
}

func TestCheckMemory(t *testing.T) {
	const mib = 1 << 20
	for name, tc := range map[string]struct {
		machine, cache int
		limit          string
		want           string
	}{
		"NoLimit":        {machine: 600, limit: "max", want: "<nil>"},
		"MachineIsFull":  {machine: 100, limit: "max", want: "only 100 MiB"},
		"CgroupIsFull":   {machine: 9000, cache: 10, limit: fmt.Sprint(4100 * mib), want: "only 110 MiB"},
		"CgroupHasCache": {machine: 9000, cache: 900, limit: fmt.Sprint(4100 * mib), want: "<nil>"},
	} {
		err := checkMemory(fstest.MapFS{
			"proc/meminfo":                   {Data: fmt.Appendf(nil, "MemFree: 1 kB\nMemAvailable:   %d kB\n", tc.machine<<10)},
			"proc/self/cgroup":               {Data: []byte("0::/a/b\n")},
			"sys/fs/cgroup/a/memory.max":     {Data: []byte(tc.limit + "\n")},
			"sys/fs/cgroup/a/memory.current": {Data: fmt.Appendln(nil, 4000*mib)},
			"sys/fs/cgroup/a/memory.stat":    {Data: fmt.Appendln(nil, "inactive_file", tc.cache*mib)},
		})
		if !strings.Contains(fmt.Sprint(err), tc.want) {
			t.Errorf("%s: error = %v, want %s", name, err, tc.want)
		}
	}
}
