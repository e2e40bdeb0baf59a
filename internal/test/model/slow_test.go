//go:build slow

package model

import "testing"

// clusterFull combines more faults and requests than clusterShort. One exploration needs up to 4 GiB.
var clusterFull = []config{
	{
		voters: 1, declared: 1, replicas: 2, faults: 2, deletes: 1, edits: 2,
		deaths: true, wipes: true, cancels: true, changes: true, teardowns: true, forbiddenDeletes: true,
	},
	{voters: 2, declared: 1, replicas: 2, faults: 2, deletes: 1, deaths: true},
	{voters: 2, declared: 1, replicas: 2, faults: 1, deletes: 2, edits: 1, counts: true},
	{voters: 2, spares: 1, declared: 3, replicas: 1, faults: 2, deletes: 1, edits: 1},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 2, wipeFails: true},
	{voters: 3, declared: 1, replicas: 1, faults: 3, deletes: 1, deaths: true},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 2, deaths: true},
	{voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 2},
	{voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1, changes: true, clockSkew: true},
	{
		voters: 3, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1,
		cancels: true, changes: true, counts: true, teardowns: true, forbiddenDeletes: true,
	},
	{
		voters: 3, declared: 1, replicas: 1, deletes: 2, edits: 1,
		cancels: true, changes: true, counts: true, teardowns: true, forbiddenDeletes: true,
	},
	{voters: 3, declared: 3, replicas: 1, deletes: 2, edits: 2, cancels: true, changes: true, counts: true, teardowns: true},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 2, addressSwaps: true},
	{voters: 3, declared: 1, replicas: 1, faults: 3, deletes: 1, addressSwaps: true, deaths: true},
	{voters: 3, declared: 1, replicas: 1, faults: 3, deletes: 1, wipes: true, deaths: true},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, edits: 1, wipes: true, rejoins: true},
	{voters: 3, declared: 3, replicas: 2, faults: 2, edits: 1, wipes: true, rejoins: true},
	{voters: 5, declared: 5, replicas: 1, faults: 3, edits: 1, wipes: true, rejoins: true},
	{voters: 3, declared: 1, replicas: 2, faults: 1, deletes: 2, lockDeleted: true},
	{voters: 3, declared: 1, replicas: 1, faults: 2, deletes: 1, edits: 1, changes: true, alarms: true},
	{voters: 3, spares: 1, declared: 3, replicas: 1, faults: 1, deletes: 2, edits: 1, changes: true},
	{voters: 3, spares: 1, declared: 3, replicas: 1, faults: 2, deletes: 1, edits: 1},
	{voters: 4, declared: 3, replicas: 1, faults: 2, deletes: 1, edits: 1, cancels: true, counts: true, deaths: true},
	{voters: 5, declared: 3, replicas: 1, faults: 3, deletes: 1, deaths: true},
	{voters: 5, declared: 3, replicas: 1, faults: 2, deletes: 2, deaths: true},
	{voters: 5, declared: 3, replicas: 1, faults: 2, deletes: 1, edits: 1, changes: true},
	{voters: 5, spares: 1, declared: 5, replicas: 1, faults: 1, deletes: 1, edits: 1},
	{voters: 2, workers: 1, declared: 1, replicas: 1, faults: 1, deletes: 2, deaths: true, apiOutages: true},
	{voters: 2, workers: 1, declared: 1, replicas: 2, deletes: 1, edits: 2, cancels: true, teardowns: true},
	{voters: 1, workers: 2, declared: 1, replicas: 1, faults: 1, deletes: 1, edits: 1, cancels: true, teardowns: true},
	{voters: 1, workers: 1, declared: 1, replicas: 1, faults: 2, deletes: 1, deaths: true, wipes: true, wipeFails: true, apiOutages: true},
	{voters: 2, spares: 1, declared: 1, replicas: 1, deletes: 1, edits: 2, teardowns: true, joinsFail: true},
	{voters: 2, declared: 1, replicas: 2, faults: 1, deletes: 1, edits: 1, cancels: true, changes: true, teardowns: true, staleCache: true},
	{voters: 3, declared: 1, replicas: 2, faults: 2, deletes: 1, edits: 1, cancels: true, staleCache: true},
}

func TestFullRemoval(t *testing.T) { checkClusters(t, clusterFull) }

func TestFullWorkflows(t *testing.T) {
	check(t, "Bootstrap", bootstrapModel{faults: 3})
	checkAll(t, sharingFull)
	checkRollouts(t, rolloutFull)
	checkMirrors(t, combinations{cps: 1, workers: 1})
	check(t, "Liveness/OneEdit/3+1", combinations{cps: 3, workers: 1, oneEdit: true})
	check(t, "Liveness/OneEdit/1+2", combinations{cps: 1, workers: 2, slowDrains: 1, oneEdit: true})
	operationsFull.check(t)
}
