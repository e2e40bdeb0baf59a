package survey

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/maesh/provider-ichor/internal/decide/facts"
)

// A bootCache caches a value of each machine that changes only on reboot. The zero value is ready for use.
type bootCache[T any] struct {
	mu        sync.Mutex
	byMachine map[types.UID]bootValue[T]
}

type bootValue[T any] struct {
	bootID string
	value  T
}

// get returns the value of a machine. It calls read only if the machine has rebooted.
func (c *bootCache[T]) get(machine types.UID, l facts.Live, read func() (T, error)) facts.Known[T] {
	boot, ok := l.BootID.Get()
	if !ok {
		return facts.Unknown[T]("the machine's boot ID is unknown")
	}
	c.mu.Lock()
	last, ok := c.byMachine[machine]
	c.mu.Unlock()
	if ok && last.bootID == boot {
		return facts.Of(last.value)
	}
	value, err := read()
	if err != nil {
		return facts.Unknown[T](err.Error())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byMachine == nil {
		c.byMachine = map[types.UID]bootValue[T]{}
	}
	c.byMachine[machine] = bootValue[T]{bootID: boot, value: value}
	return facts.Of(value)
}

func (c *bootCache[T]) forget(machine types.UID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byMachine, machine)
}

// Forget drops the cached data of a deleted TalosMachine.
func (c *Cache) Forget(machine types.UID) {
	c.surveyor.images.forget(machine)
	c.surveyor.startedServers.forget(machine)
	c.surveyor.hardwareAddresses.forget(machine)
}
