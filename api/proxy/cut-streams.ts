import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { errorText } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { Report } from '../../lib/report.ts';
import { HttpError } from '../http/errors.ts';

/** Matches an exec's path strictly, because the ID becomes a file name. The ID ends with a node's ID if the exec runs on another node. */
const execPath = /^\/exec\/([0-9a-f]{64}(?:\.[0-9a-z]{25})?)\/(start|json)$/;
const containerPath = /^\/containers\/([^/]+)\/(attach|wait)$/;

/** Receives the outcome of a stream. Call it once. */
export type OnStreamEnd = (isCut: boolean) => void;

/**
 * Makes `docker exec` and `docker attach` fail if their raw (hijacked) stream was interrupted, or "cut". Such a stream has no end marker,
 * so the client mistakes a cut for the normal end and trusts the exit code. The request for the exit code must therefore fail. That
 * request is the inspection of an exec, or the `wait` for an attached container.
 *
 * An exec has a marker file while its stream is open, and keeps it if the stream is cut. Every file that a starting daemon finds thus
 * stands for a cut stream, even after a crash. A wait needs no file, because its connection closes with the daemon.
 */
export class CutStreams {
  readonly #dir: string;
  readonly #log: Report;
  readonly #openExecs = new Set<string>();
  /** The IDs of execs whose stream was cut, oldest first. */
  readonly #cutExecs = new Set<string>();
  /** Pending waits, each with its container as the client named it. */
  readonly #waits = new Map<ServerResponse, string>();

  /** @param dir a private directory that survives restarts of the daemon */
  constructor(dir: string, log: Report) {
    this.#dir = dir;
    this.#log = log;
    this.#tryFiles(() => {
      mkdirSync(dir, { recursive: true, mode: 0o700 });
      const markers = readdirSync(dir).map((id) => ({ id, at: statSync(join(dir, id)).mtimeMs }));
      for (const { id } of markers.sort((a, b) => a.at - b.at)) this.#rememberCut(id);
    });
  }

  /** Registers the stream of a hijacked request. Call it before the client learns that the stream has begun. */
  begin(path: string): OnStreamEnd {
    const [, id = '', execAction] = execPath.exec(path) ?? [];
    if (execAction === 'start') return this.#beginExec(id);
    const [, container, action] = containerPath.exec(path) ?? [];
    return (isCut) => {
      if (!isCut || action !== 'attach') return;
      for (const [res, awaited] of this.#waits) if (awaited === container) res.destroy();
    };
  }

  /** Throws if a request inspects an exec whose stream was cut. A wait is registered, so that a later cut can fail it. */
  guard(path: string, res: ServerResponse): void {
    const [, id = '', execAction] = execPath.exec(path) ?? [];
    if (execAction === 'json' && this.#cutExecs.has(id))
      throw new HttpError(
        502,
        'the stream of this exec was interrupted, because natswarm restarted or lost its connection to the container. ' +
          'Its input or output may be incomplete, and the command may still be running. Check its effects before you run it again',
      );
    const [, container = '', action] = containerPath.exec(path) ?? [];
    if (action !== 'wait') return;
    this.#waits.set(res, container);
    res.once('close', () => this.#waits.delete(res));
  }

  #beginExec(id: string): OnStreamEnd {
    // The engine starts an exec only once, so a second stream says nothing about the first.
    if (this.#openExecs.has(id) || this.#cutExecs.has(id)) return () => undefined;
    this.#openExecs.add(id);
    this.#tryFiles(() => writeFileSync(join(this.#dir, id), ''));
    return (isCut) => {
      this.#openExecs.delete(id);
      if (isCut) this.#rememberCut(id);
      else this.#forget(id);
    };
  }

  #rememberCut(id: string): void {
    this.#cutExecs.add(id);
    const [oldest = id] = this.#cutExecs;
    if (this.#cutExecs.size > limits.cutExecsMax) this.#forget(oldest);
  }

  #forget(id: string): void {
    this.#cutExecs.delete(id);
    this.#tryFiles(() => rmSync(join(this.#dir, id), { force: true }));
  }

  /** Logs a failure and continues: an operator may need `docker exec` to repair a full disk. */
  #tryFiles(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#log('exec_marker_failed', { error: errorText(error) }, 'warn');
    }
  }
}
