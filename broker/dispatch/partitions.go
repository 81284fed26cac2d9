package dispatch

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/pushd/pushd/broker"
)

// askPartitions sends a query to the leaders of the known partitions, and then of those that were split off before
// their parents got it. Later children inherit its effect.
func askPartitions(ctx context.Context, b *broker.Broker, q broker.ConsumerQuery, partitions int) (list []broker.ConsumerInfo, err error) {
	for asked := 0; asked < partitions && err == nil; asked = len(list) {
		list = append(list, make([]broker.ConsumerInfo, partitions-asked)...)
		var asking errgroup.Group
		for p := asked; p < partitions; p++ {
			asking.Go(func() (err error) {
				mine := q
				mine.Partition = uint16(p)
				list[p], err = b.Consumer(ctx, mine)
				return err
			})
		}
		err = asking.Wait()
		for _, info := range list {
			partitions = max(partitions, info.Partitions)
		}
	}
	return list, err
}
