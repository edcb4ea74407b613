import { pipeline, type Readable, type Writable } from 'node:stream';

/**
 * Copies a stream to another one. If either fails or is closed early, both are closed, also if that has happened already: Node.js's
 * `pipeline` would then throw, and leave the source open.
 */
export function pipeStreams(
  source: Readable,
  target: Writable,
  onEnd = (): void => undefined,
): void {
  if (target.destroyed) {
    source.destroy();
    onEnd();
  } else pipeline(source, target, () => onEnd());
}
