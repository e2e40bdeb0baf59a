package facts

// A Source is how the facts of a Cluster were read. The zero value is unspecified and authorizes nothing.
type Source string

// Sources of facts. Package survey documents which function returns each of them.
const (
	// Survey means that the objects, the machines and the Nodes were all read uncached.
	Survey Source = "an uncached survey"
	// Objects means that only the API server of the management cluster was read, uncached.
	Objects Source = "API objects only"
	// Cache means that the facts may be old, and that workers other than the target were not queried.
	Cache Source = "the cache"
	// Status means that the facts were derived from status fields.
	Status Source = "status fields"
)
