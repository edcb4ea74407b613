import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText } from '../../domain/common/errors.ts';
import type { RunProgram } from '../run.ts';

/** Reports whether conntrack failed only because no connection matched. */
const isNoMatch = (error: unknown): boolean =>
  errorText(error).includes(' 0 flow entries have been ');

/** Changes the kernel's connections: all at once, or one by one with a conntrack older than 1.4.7. */
export class Conntrack {
  readonly #run: RunProgram;
  readonly #file: string;
  #readsFiles = true;

  /** Creates the runner. It writes its batch file to `dir`, which must be private to the daemon. */
  constructor(run: RunProgram, dir: string) {
    this.#run = run;
    this.#file = join(dir, 'connections');
  }

  /** Runs conntrack with each line of arguments. Rejects with the first error, after all lines were tried. */
  async change(lines: readonly string[]): Promise<void> {
    if (this.#readsFiles && (await this.#load(lines))) return;
    this.#readsFiles = false;
    const errors: unknown[] = [];
    for (const line of lines)
      await this.#run(['conntrack', ...line.split(' ')]).catch((error: unknown) => {
        if (!isNoMatch(error)) errors.push(error);
      });
    if (errors.length > 0) throw errors[0];
  }

  /** Runs all lines at once with `--load-file`. Resolves with false if conntrack does not support that. */
  async #load(lines: readonly string[]): Promise<boolean> {
    await writeFile(this.#file, `${lines.join('\n')}\n`, { mode: 0o600 });
    try {
      await this.#run(['conntrack', '--load-file', this.#file]);
      return true;
    } catch (error) {
      if (errorText(error).includes('unknown option')) return false;
      throw error;
    } finally {
      await rm(this.#file, { force: true });
    }
  }
}

const entryPattern = /^\S+ +(\d+) (?:(\d+) )?(?:([A-Z_2]+) )?src=.*? src=(\S+)/gm;

/** Parses the output of `conntrack -L`. The responder is the source address of replies. */
export function* conntrackEntries(listing: string) {
  for (const [, protocol, leftS, state, responder = ''] of listing.matchAll(entryPattern))
    yield {
      protocol,
      leftS: Number(leftS),
      tcpState: protocol === '6' ? state : undefined,
      responder,
    };
}
