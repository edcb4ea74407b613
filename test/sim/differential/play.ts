// Plays one scenario on one version.

import { Observer, type Report } from './observer.ts';
import { Oracle } from './oracle.ts';
import type { Scenario, Step } from './scenario.ts';
import type { OpenSwarm, Swarm } from './swarm.ts';
import { type Result, User } from './user.ts';
import { World } from './world.ts';

/** The pause before each report. After a minute, natswarm regards a task as stable. */
const settleS = 65;
/** Jobs count as unfinished when none has ended for this long, plus the longest run time. */
const stuckS = 400;

export async function play(
  open: OpenSwarm,
  scenario: Scenario,
  seed: number,
): Promise<readonly Report[]> {
  const world = new World(scenario, seed);
  const swarm = await open(world);
  world.nodeIds.push(...swarm.hosts.map(({ id }) => id));
  const player = new Player(swarm, world, scenario);
  let isDone = false;
  const played = player.play(scenario.steps).finally(() => (isDone = true));
  const crash = await swarm.runUntil(() => isDone).then(() => undefined, String);
  swarm.close();
  const { reports } = player;
  if (crash !== undefined)
    return [...reports, { step: player.step, results: [], services: {}, crash }];
  await played;
  return reports;
}

class Player {
  readonly reports: Report[] = [];
  step = 0;
  readonly #swarm: Swarm;
  readonly #world: World;
  readonly #user: User;
  readonly #observer: Observer;
  readonly #oracle: Oracle;

  constructor(swarm: Swarm, world: World, scenario: Scenario) {
    this.#swarm = swarm;
    this.#world = world;
    this.#user = new User(swarm, world, scenario);
    this.#observer = new Observer(swarm, world, scenario);
    this.#oracle = new Oracle(swarm, world, scenario);
  }

  async play(steps: readonly Step[]): Promise<void> {
    const user = this.#user;
    const running: Promise<readonly Result[]>[] = [];
    this.#sample();
    await user.sleep(10);
    for (const [number, step] of [{ do: 'deploy' } as Step, ...steps].entries()) {
      this.step = number;
      const faultEndsAt = await this.#scheduleFault(step);
      this.#oracle.begin(step);
      running.push(user.perform(step, number));
      if (step.nextInS !== undefined) {
        await user.sleep(step.nextInS);
        continue;
      }
      const results = (await Promise.all(running.splice(0))).flat();
      const jobs = step.do === 'dispatch' && (await this.#finishJobs());
      await user.sleep(settleS + Math.max(0, faultEndsAt - this.#swarm.now()) / 1_000);
      const [services, violations] = [this.#observer.services(), this.#oracle.violations()];
      this.reports.push({ step: number, results, services, violations, ...jobs });
    }
  }

  #sample(): void {
    this.#observer.sample(this.#user.jobs);
    this.#oracle.sample();
    this.#swarm.setTimeout(() => this.#sample(), 1_000);
  }

  /** Resolves when the step may begin, with the time at which its fault ends by itself, or 0. */
  async #scheduleFault({ fault }: Step): Promise<number> {
    if (fault === undefined) return 0;
    const { atS = 0, lasts } = fault;
    const startsAt = this.#swarm.now() + Math.max(0, atS) * 1_000;
    const inflict = (): void => this.#world.inflict(this.#swarm, fault);
    if (atS > 0) this.#swarm.setTimeout(inflict, atS * 1_000);
    else inflict();
    if (atS < 0) await this.#user.sleep(-atS);
    return typeof lasts === 'number' ? startsAt + lasts * 1_000 : 0;
  }

  async #finishJobs(): Promise<Pick<Report, 'jobs'>> {
    const { jobs } = this.#user;
    const limitS = stuckS + Math.max(0, ...jobs.map(({ runS }) => runS));
    const left = (): number => this.#observer.unfinished(jobs).length;
    for (let idleS = 0; left() > 0 && idleS < limitS;) {
      const before = left();
      await this.#user.sleep(1);
      idleS = left() < before ? 0 : idleS + 1;
    }
    return { jobs: this.#observer.jobs(jobs.splice(0)) };
  }
}
