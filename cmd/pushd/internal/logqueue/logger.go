package logqueue

import "log/slog"

// handler lets [Dropped] find the queue of a logger.
type handler struct {
	slog.Handler
	queue *Queue
}

// Logger returns a logger that writes to the queue.
func (q *Queue) Logger(level slog.Leveler) *slog.Logger {
	return slog.New(handler{q.format(q, level), q})
}

// Dropped returns the number of lines that the queue of a [Queue.Logger] has dropped, and 0 for any other logger.
func Dropped(log *slog.Logger) uint64 {
	if h, ok := log.Handler().(handler); ok {
		return h.queue.dropped.Load()
	}
	return 0
}
