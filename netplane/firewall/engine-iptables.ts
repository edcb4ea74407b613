import {
  type IptablesRules,
  isFlushed,
  hasStartupRules,
  restoreScript,
} from '../../domain/orchestration/network/engine-rules.ts';
import {
  acceptRulesIn,
  planForwardChain,
  planJumpMove,
} from '../../domain/orchestration/network/forward-chain.ts';
import { ifNoRules, type RunProgram } from '../run.ts';

/**
 * The engine's iptables rules of one address family. The engine does not notice if another program removes them (`nft flush ruleset`, a
 * firewall's reload): its containers would have no connection to the outside, it could not create networks, and DOCKER-USER would not
 * apply. The last known rules are restored.
 */
export class EngineIptables {
  readonly #run: RunProgram;
  readonly #program: 'iptables' | 'ip6tables';
  /** The last rules that were seen complete, with everything that the engine installs at its start. */
  #lastComplete: IptablesRules | undefined;
  #isBroken = false;

  constructor(run: RunProgram, program: 'iptables' | 'ip6tables') {
    this.#run = run;
    this.#program = program;
  }

  /** Reports whether rules were still missing after the last repair. */
  get isBroken(): boolean {
    return this.#isBroken;
  }

  async read(): Promise<IptablesRules> {
    const [filter, nat] = await Promise.all([this.#list('filter'), this.#list('nat')]);
    return { filter, nat };
  }

  /** Discards the last known rules, so that they are not restored. */
  forget(): void {
    this.#lastComplete = undefined;
    this.#isBroken = false;
  }

  /** Restores missing rules, and moves natswarm's after the user's. Resolves with the resulting rules. */
  async repair(found: IptablesRules): Promise<IptablesRules> {
    const rules = await this.#reorder(await this.#restore(found));
    if (hasStartupRules(rules)) this.#lastComplete = rules;
    return rules;
  }

  /** Adds an ACCEPT rule for forwarded packets, or removes it. */
  async setAcceptRule(rule: string, isWanted: boolean): Promise<void> {
    const filter = await this.#list('filter');
    const others = acceptRulesIn(filter).filter((other) => other !== rule);
    await this.changeFilter(planForwardChain(filter, isWanted ? [...others, rule] : others));
  }

  /** Moves natswarm's jump in FORWARD after the jump to DOCKER-USER. */
  async moveJump(): Promise<void> {
    const commands = planJumpMove(await this.#list('filter'));
    if (commands.length > 0) await this.changeFilter(commands);
  }

  /** Runs commands on the filter table, as one transaction. */
  async changeFilter(commands: readonly string[]): Promise<void> {
    await this.#load(['*filter', ...commands, 'COMMIT\n'].join('\n'));
  }

  /** Restores the last complete rules if some are missing. Resolves with the resulting rules. */
  async #restore(found: IptablesRules): Promise<IptablesRules> {
    const wasAlreadyBroken = this.#isBroken;
    if (this.#lastComplete === undefined || hasStartupRules(found)) {
      this.#isBroken = false;
      return found;
    }
    this.#isBroken = true;
    // A starting engine removes some rules for a moment. So a partial loss is repaired only when it is seen twice, and a flush at once.
    if (!wasAlreadyBroken && !isFlushed(found)) return found;
    await this.#load(restoreScript(this.#lastComplete, found));
    const restored = await this.read();
    this.#isBroken = !hasStartupRules(restored);
    return restored;
  }

  async #reorder(found: IptablesRules): Promise<IptablesRules> {
    if (!found.filter.includes('-N DOCKER-USER')) return found;
    const commands = planForwardChain(found.filter, acceptRulesIn(found.filter));
    if (commands.length === 0) return found;
    await this.changeFilter(commands);
    return this.read();
  }

  async #list(table: keyof IptablesRules): Promise<readonly string[]> {
    const text = await this.#run([this.#program, '--wait', '-t', table, '-S']).catch(ifNoRules);
    return text.split('\n');
  }

  async #load(text: string): Promise<void> {
    await this.#run([`${this.#program}-restore`, '--wait', '--noflush'], text);
  }
}
