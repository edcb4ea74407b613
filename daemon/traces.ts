import { hostname } from 'node:os';
import type { Report } from '../lib/report.ts';
import { tracer } from '../lib/tracer.ts';
import { version } from './version.ts';

/**
 * Sends traces of commands to a collector from now on. Without one, nothing of OpenTelemetry is loaded.
 * @param url the collector's endpoint, or '' for none
 * @returns a function that sends the remaining spans and stops tracing
 */
export async function startTraces(url: string, report: Report): Promise<() => Promise<void>> {
  if (url === '') return async () => undefined;
  const { spanExporter } = await import('./span-exporter.ts');
  const onError = (error: unknown): void => report('traces_not_sent', { url, error }, 'warn');
  const exporter = spanExporter({ url, version, hostname: hostname(), onError });
  tracer.use(exporter);
  return async () => {
    tracer.use(undefined);
    await exporter.stop();
  };
}
