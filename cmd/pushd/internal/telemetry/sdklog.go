package telemetry

import (
	"log/slog"
	"strings"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
)

// captureSDKLog sends the SDK's diagnostics to log instead of standard error. Both hooks are process-wide.
func captureSDKLog(log *slog.Logger) {
	otel.SetLogger(logr.New(sdkLog{log}))
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("error in the OpenTelemetry SDK", "err", err) }))
}

// sdkLog logs which operation of the SDK failed. It omits the error and the attributes, because they quote header values and URLs.
type sdkLog struct{ log *slog.Logger }

func (s sdkLog) Error(_ error, operation string, _ ...any) {
	hint := "check the OTEL_* environment variables"
	if strings.Contains(operation, "header") {
		hint = "OTEL_EXPORTER_OTLP_HEADERS and its per-signal variants take name=value,name=value with percent-encoded values"
	}
	s.log.Warn("error in the OpenTelemetry SDK", "operation", operation, "hint", hint)
}

func (sdkLog) Init(logr.RuntimeInfo)            {}
func (sdkLog) Enabled(int) bool                 { return false }
func (sdkLog) Info(int, string, ...any)         {}
func (s sdkLog) WithValues(...any) logr.LogSink { return s }
func (s sdkLog) WithName(string) logr.LogSink   { return s }
