// Node's environment for tests, in which every test and hook has the same time limit, and a
// test that fails shows what its daemons said.

import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { getPriority, tmpdir } from 'node:os';
import { basename, dirname, join, relative } from 'node:path';
import { runInContext } from 'node:vm';
import { TestEnvironment } from 'jest-environment-node';
import { troublesOf } from './daemon-logs.ts';
import './jest-process.ts';
import { isFull } from './tier.ts';

const hasLowPriority = getPriority() === 19;

/**
 * Ends tests that hang; no other test reaches it, even on a busy machine. Each wait in a test has a separate, shorter limit
 * (patience.ts), whose error names the condition. In the full tier, a file with a low priority may get a twentieth of a core.
 */
const limitMs = isFull && hasLowPriority ? 3_600_000 : 900_000;

/**
 * In jest's sandbox each use of a global calls into Node.js, a third of a simulation's time. Constants of the same names do not.
 * No test may replace these.
 */
const constants = `const {
  AbortController, AbortSignal, Array, ArrayBuffer, BigInt, Boolean, Buffer, DataView, Date, Error, JSON, Map, Math, Number,
  Object, Promise, Reflect, RegExp, Set, String, Symbol, Uint8Array, WeakMap, WeakSet,
} = globalThis`;

interface Timed {
  timeout?: number | null | undefined;
}
interface TestEvent {
  readonly name: string;
  readonly hook?: Timed;
  readonly test?: Timed & { readonly errors: unknown[] };
}

export default class PatientEnvironment extends TestEnvironment {
  readonly #logs: string;
  readonly #file: string;
  readonly #cpuBefore = process.cpuUsage();
  readonly #shown = new Map<string, number>();
  #keepsLogs = process.env['NATSWARM_TEST_LOGS'] !== undefined;

  constructor(...[config, context]: ConstructorParameters<typeof TestEnvironment>) {
    super(config, context);
    this.#file = relative('.', context.testPath);
    const name = `natswarm-logs-${basename(context.testPath, '.test.ts')}-${randomBytes(3).toString('hex')}`;
    this.#logs = join(process.env['NATSWARM_TEST_LOGS'] ?? tmpdir(), name);
    this.global.process.env['NATSWARM_TEST_LOGS'] = this.#logs;
    if (this.context !== null) runInContext(constants, this.context);
  }

  /** Called before the limit is read, and before a test's errors are printed. */
  handleTestEvent({ name, hook, test }: TestEvent): void {
    if (name === 'hook_start' && hook !== undefined) hook.timeout = limitMs;
    if (name === 'test_fn_start' && test !== undefined) test.timeout = limitMs;
    if (name === 'hook_failure') this.#keepsLogs = true;
    if (name === 'test_done' && test !== undefined && test.errors.length > 0)
      this.#explain(test.errors);
  }

  override async teardown(): Promise<void> {
    if (!this.#keepsLogs) await rm(this.#logs, { recursive: true, force: true });
    await this.#recordCpuTime();
    await super.teardown();
  }

  /** For jest-reporter.mjs. The duration of a file with a low priority shows the load beside it, not its own cost. */
  async #recordCpuTime(): Promise<void> {
    const results = process.env['NATSWARM_TEST_RESULTS'];
    if (results === undefined || !hasLowPriority) return;
    const { user, system } = process.cpuUsage(this.#cpuBefore);
    const file = join(results, `${this.#file}.cpu-ms`);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, String((user + system) / 1_000));
  }

  #explain(errors: unknown[]): void {
    this.#keepsLogs = true;
    const troubles = troublesOf(this.#logs, this.#shown);
    if (troubles === undefined) return;
    const error = new Error(troubles);
    error.stack = troubles;
    errors.push(error);
  }
}
