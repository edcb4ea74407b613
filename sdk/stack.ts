import type { ResponseOf } from '../domain/operations/mod.ts';
import { SwarmError } from './errors.ts';
import {
  followRelease,
  historyIn,
  type ReleaseCall,
  type ReleaseView,
  type StackHistory,
  submitInTurn,
} from './release.ts';
import { callOf, type OptionsOf, type Requester } from './requester.ts';

export type DeployOptions = OptionsOf<'release.submit'>;
export type RollbackOptions = OptionsOf<'release.rollback', 'id' | 'to' | 'dryRun'>;

/** A handle to the releases of a stack (see docs/releases.md). */
export class Stack {
  readonly name: string;
  readonly #call: ReleaseCall;

  constructor(swarm: Requester, name: string) {
    this.name = name;
    this.#call = callOf(swarm);
  }

  /** Undefined if the stack has no releases. */
  history(): Promise<StackHistory | undefined> {
    return historyIn(this.#call, this.name);
  }

  /** By default, between the current release and the stack as it is now. */
  diff(from?: number, to?: number): Promise<ResponseOf<'release.diff'>> {
    return this.#call('release.diff', { id: this.name, from, to });
  }

  /** Waits for its turn, and then for the outcome, unless `detach` is set. Rejects with `Aborted` if the release does not succeed. */
  async deploy(options: DeployOptions): Promise<ReleaseView> {
    const { ID } = await submitInTurn(this.#call, { ...options, id: this.name }, () => undefined);
    return this.#outcome(ID, options.detach);
  }

  /** Like `deploy`, but begins at once. */
  async rollback(to?: number, options: RollbackOptions = {}): Promise<ReleaseView> {
    const { ID = '' } = await this.#call('release.rollback', { ...options, id: this.name, to });
    return this.#outcome(ID, options.detach);
  }

  async #outcome(id: string, isDetached = false): Promise<ReleaseView> {
    let last = await this.#call('release.get', { id });
    if (isDetached) return last;
    for await (const release of followRelease(this.#call, id)) last = release;
    if (last.Outcome === 'succeeded') return last;
    const causes = last.Failure?.Services.map(({ Name, Text }) => `; ${Name}: ${Text}`) ?? [];
    const text = `release ${last.Number} of ${this.name} has ended as ${last.Outcome}`;
    throw new SwarmError('Aborted', text + causes.join(''));
  }
}
