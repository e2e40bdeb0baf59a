package guest

import "os"

// Destroy cuts the power and removes the disk. The next PowerOn uses an empty disk.
func (m *Machine) Destroy() error {
	if err := m.PowerOff(); err != nil {
		return err
	}
	return os.RemoveAll(m.disk)
}
