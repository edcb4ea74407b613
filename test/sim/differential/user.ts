// Carries out a scenario's actions as the CLI and the SDK do, on virtual time.

import { Random } from '../../../simulation/random.ts';
import { range } from '../../support/tier.ts';
import { fullName, Project, stackName } from './project.ts';
import type { Action, ByName, Deploy, Scenario } from './scenario.ts';
import type { DockerObject, Reply, Swarm } from './swarm.ts';
import { targetsOf, type World } from './world.ts';

/** How one command has ended. */
export interface Result {
  readonly command: string;
  /** A release's outcome, or `succeeded`, `refused` or `unfinished`. */
  readonly outcome: string;
  readonly seconds: number;
  /** For the reader and for grouping. It never decides whether results differ. */
  readonly why?: string;
  readonly details?: string;
  /** Of a deploy. */
  readonly versions?: ByName<string>;
  readonly hasDefect?: boolean;
}
type Ending = Pick<Result, 'outcome' | 'why' | 'details'>;

export interface Job {
  readonly name: string;
  readonly runS: number;
  readonly dispatchedAt: number;
}

type Rejoin = Extract<Action, { do: 'rejoin' }>;
type ShownNode = DockerObject & { readonly Status: { readonly Addr: string } };

const timeoutMs = 90_000;
/** How long the user waits for a manager, for a turn, or for a release's end. */
const waitLimitS = 600;
/** The time between a host's leave and its join. */
const awayS = 20;

export class User {
  /** The jobs that nobody has waited for yet. */
  readonly jobs: Job[] = [];
  readonly #swarm: Swarm;
  readonly #world: World;
  readonly #project: Project;

  constructor(swarm: Swarm, world: World, scenario: Scenario) {
    this.#swarm = swarm;
    this.#world = world;
    this.#project = new Project(scenario, world.nodeIds);
  }

  sleep(seconds: number): Promise<void> {
    return new Promise((resolve) => this.#swarm.setTimeout(resolve, seconds * 1_000));
  }

  async perform(action: Action, step: number): Promise<readonly Result[]> {
    if (action.do === 'deploy') return this.#deploy(action, step);
    return [await this.#timed(action.do, () => this.#command(action, step))];
  }

  async #timed(command: string, run: () => Promise<Ending>): Promise<Result> {
    const start = this.#swarm.now();
    const ending = await run();
    return { command, ...ending, seconds: Math.round((this.#swarm.now() - start) / 1_000) };
  }

  async #command(action: Exclude<Action, Deploy>, step: number): Promise<Ending> {
    const swarm = this.#swarm;
    switch (action.do) {
      case 'rollback':
        return this.#release('release.rollback', { key: `rollback${step}` });
      case 'dispatch':
        return this.#dispatch(action.jobs, action.runS, step);
      case 'rotateSecret':
        return endingOf(
          await this.#send('secret.renew', {
            spec: { Name: fullName('key'), Data: btoa(`rotated${step}`) },
          }),
        );
      case 'scale':
        return this.#update('service.update', swarm.service(fullName(action.name)), {
          Mode: { Replicated: { Replicas: action.to } },
        });
      case 'drain':
        return this.#update('node.update', swarm.node(this.#world.nodeIds[action.host] ?? ''), {
          Availability: 'drain',
        });
      case 'rejoin':
        return this.#rejoin(action, step);
      case 'remove':
        return endingOf(
          await this.#send('service.remove', {
            id: swarm.service(fullName(action.name))?.ID ?? action.name,
          }),
        );
      case 'repair':
        this.#world.repair(swarm);
        return { outcome: 'succeeded' };
      case 'wait':
        return { outcome: 'succeeded' };
    }
  }

  async #deploy(deploy: Deploy, step: number): Promise<readonly Result[]> {
    const { body, ...intent } = this.#project.edit(deploy, step);
    const [key, replace] = [`deploy${step}`, deploy.replace === true];
    const result = await this.#timed('deploy', async () => {
      if (!replace) await this.#waitForTurn(key);
      return this.#release('release.submit', {
        ...body,
        key,
        replace,
        rollbackOnFailure: deploy.undo === 'flag',
      });
    });
    const isUndone = deploy.undo === 'script' && result.outcome !== 'succeeded';
    return [
      { ...result, ...intent },
      ...(isUndone ? await this.perform({ do: 'rollback' }, step) : []),
    ];
  }

  #waitForTurn(key: string): Promise<unknown> {
    return this.#poll(async () => {
      const reply = await this.#send('release.wait', { id: stackName, key });
      if (reply.kind !== 'acknowledged') return reply;
      const { ahead, release } = reply.result as { ahead: number; release?: number };
      return ahead === 0 && release === undefined ? reply : undefined;
    });
  }

  async #release(command: string, body: object): Promise<Ending> {
    const reply = await this.#send(command, { id: stackName, timeoutMs, ...body });
    if (reply.kind !== 'acknowledged') return endingOf(reply);
    const { id } = reply.result as { id: string };
    const ended = await this.#poll(async () => {
      const release = this.#swarm.release(id);
      return release?.EndedAt === undefined ? undefined : release;
    });
    const { Outcome = 'unfinished', Failure } = ended ?? {};
    return {
      outcome: Outcome,
      ...(Failure && { why: Failure.What, details: JSON.stringify(Failure.Services) }),
    };
  }

  async #dispatch(count: number, runS: number, step: number): Promise<Ending> {
    for (const name of range(0, count).map((n) => fullName(`render-${step}-${n}`))) {
      this.#world.runS.set(name, runS);
      const body = { template: fullName('render'), name, jobDigest: 'same', key: name, env: {} };
      const reply = await this.#send('service.dispatch', body);
      if (reply.kind !== 'acknowledged') return endingOf(reply);
      this.jobs.push({ name, runS, dispatchedAt: this.#swarm.now() });
    }
    return { outcome: 'succeeded' };
  }

  /** Runs `docker swarm leave`, `docker node rm` and `docker swarm join`. Managers do not leave. */
  async #rejoin({ on, keepsOldNode }: Rejoin, step: number): Promise<Ending> {
    const { nodeIds, managers, seed } = this.#world;
    const [host] = targetsOf(this.#swarm, on);
    const index = this.#swarm.hosts.findIndex((one) => one === host);
    if (host === undefined || index < managers) return { outcome: 'refused', details: 'a manager' };
    const [id = '', nodeId] = [nodeIds[index], new Random(seed, `rejoin ${step}`).id()];
    const addr = (this.#swarm.node(id) as ShownNode | undefined)?.Status.Addr;
    host.leave(nodeId);
    await this.sleep(awayS);
    if (!keepsOldNode) await this.#send('node.remove', { id, force: true });
    // the simulated swarm has empty tokens, and a worker's pin is not used
    const reply = await this.#send('node.join', { nodeId, addr, token: '', pin: '0'.repeat(64) });
    nodeIds[index] = nodeId;
    host.repair();
    return endingOf(reply);
  }

  async #update(
    command: string,
    object: DockerObject | undefined,
    fields: object,
  ): Promise<Ending> {
    if (object === undefined) return { outcome: 'refused', details: 'not found' };
    const { ID, Version, Spec } = object;
    return endingOf(
      await this.#send(command, { id: ID, version: Version.Index, spec: { ...Spec, ...fields } }),
    );
  }

  /** Sends the command when the swarm has a leader, and again while its outcome is unknown. */
  async #send(command: string, body: object): Promise<Reply> {
    const reply = await this.#poll(async () => {
      if (!this.#swarm.hosts.some((host) => host.isLeader())) return undefined;
      const attempt = await this.#swarm.command(command, body);
      return attempt.kind === 'unknown' ? undefined : attempt;
    });
    return reply ?? { kind: 'unknown', message: 'no leader' };
  }

  /** Calls the function each second until it returns a value. Resolves with undefined when the user gives up. */
  async #poll<T>(attempt: () => Promise<T | undefined>): Promise<T | undefined> {
    for (
      const end = this.#swarm.now() + waitLimitS * 1_000;
      this.#swarm.now() < end;
      await this.sleep(1)
    ) {
      const value = await attempt();
      if (value !== undefined) return value;
    }
    return undefined;
  }
}

const endingOf = (reply: Reply): Ending =>
  reply.kind === 'acknowledged'
    ? { outcome: 'succeeded' }
    : { outcome: reply.kind === 'refused' ? 'refused' : 'unfinished', details: reply.message };
