import { setTimeout as sleep } from 'node:timers/promises';
import {
  ROOT_CONTEXT,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api';
import { parseTraceParent, setGlobalErrorHandler } from '@opentelemetry/core';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-http';
import { detectResources, envDetector, resourceFromAttributes } from '@opentelemetry/resources';
import { BatchSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { errorText } from '../domain/common/errors.ts';
import type { SpanFields, SpanSource } from '../lib/tracer.ts';
import { batchingFromEnv, samplerFromEnv } from './span-settings.ts';

export interface ExporterOptions {
  /** Where the collector takes traces, such as `http://collector:4318/v1/traces`. */
  readonly url: string;
  readonly version: string;
  readonly hostname: string;
  /** Receives why spans were not sent. */
  readonly onError: (error: unknown) => void;
}

const textMax = 256;
/** How long the last spans may take when the daemon ends, ms. */
const stopMs = 1_000;

const traceparentOf = ({ traceId, spanId, traceFlags }: SpanContext): string =>
  `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, '0')}`;

const attributesOf = (fields: SpanFields): SpanFields =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [`natswarm.${name}`, value]));

/**
 * Sends spans in OpenTelemetry's protocol (OTLP over HTTP, JSON), in batches from a bounded queue: what does not fit is dropped, so a
 * slow or unreachable collector delays nothing. `OTEL_…` variables set the rest, such as headers and sampling.
 */
export function spanExporter(options: ExporterOptions): SpanSource & { stop(): Promise<void> } {
  const { url, version, hostname, onError } = options;
  setGlobalErrorHandler(onError);
  const own = { 'service.name': 'natswarm', 'service.version': version, 'host.name': hostname };
  const provider = new TracerProvider({
    sampler: samplerFromEnv(),
    resource: resourceFromAttributes(own).merge(detectResources({ detectors: [envDetector] })),
    spanLimits: { attributeValueLengthLimit: textMax },
    spanProcessors: [
      new BatchSpanProcessor({ exporter: new OTLPTraceExporter({ url }), ...batchingFromEnv() }),
    ],
  });
  const spans = provider.getTracer('natswarm', version);
  return {
    now: () => performance.now(),
    begin(name, origin, fields) {
      const parent = parseTraceParent(origin);
      const context =
        parent === null
          ? ROOT_CONTEXT
          : trace.setSpanContext(ROOT_CONTEXT, { ...parent, isRemote: true });
      // The span of an API request is named after its method and path, such as `POST /services/create`.
      const kind = name.includes(' /') ? SpanKind.SERVER : SpanKind.INTERNAL;
      const span = spans.startSpan(name, { kind, attributes: attributesOf(fields) }, context);
      if (!span.isRecording()) return undefined;
      return {
        traceparent: traceparentOf(span.spanContext()),
        end(error) {
          if (error !== undefined)
            span.setStatus({
              code: SpanStatusCode.ERROR,
              message: errorText(error).slice(0, textMax),
            });
          span.end();
        },
      };
    },
    stop: () => Promise.race([provider.shutdown().catch(onError), sleep(stopMs)]),
  };
}
