import type { Cause } from '../../../bus/log-entry.ts';
import type { BusMessage, Unsubscribe } from '../../../bus/ports.ts';
import { subjects } from '../../../bus/subjects.ts';
import { respond } from '../../../bus/wire-fault.ts';
import {
  type CommandContext,
  type Decision,
  readBody,
  specFields,
} from '../../../domain/interface/commands/command.ts';
import { commands } from '../../../domain/interface/commands/mod.ts';
import { decideOnce } from '../../../domain/interface/commands/once.ts';
import type { SentLoad } from '../../../domain/interface/commands/service.ts';
import { diskFullFault } from '../../../domain/common/disk-space.ts';
import { Fault } from '../../../domain/common/errors.ts';
import type { Lease } from '../../../domain/store/kinds/lease.ts';
import { limits } from '../../../domain/common/limits.ts';
import {
  newMeshPorts,
  refuseHeldPorts,
} from '../../../domain/orchestration/network/host-listeners.ts';
import { dependencySpecFrom } from '../../../domain/spec/dependency.ts';
import { networkPluginIn } from '../../../domain/spec/network.ts';
import { background } from '../../../lib/report.ts';
import { tracer } from '../../../lib/tracer.ts';
import type { NetworkDrivers, SecretDrivers } from '../ports.ts';
import type { Committed, Committer, Decide } from './committer.ts';
import { nextRun } from './next-run.ts';
import { findListeners, type PortCheckPorts, UncheckedPorts } from './port-check.ts';
import type { TermPorts } from './ports.ts';
import type { Origin } from './proposal.ts';
import type { CaReconciler } from './reconcile/ca.ts';
import { sha256 } from './sha256.ts';

export interface LeaderCommandsPorts
  extends Pick<TermPorts, 'bus' | 'diskSpace' | 'random' | 'report'>,
    Omit<PortCheckPorts, 'bus'> {
  readonly committer: Pick<Committer, 'propose' | 'now' | 'isCertain'>;
  /** Runs a command as soon as this manager may serve the cluster's requests. Rejects with a Fault. */
  readonly command: (name: string, body: unknown) => Promise<Committed<unknown>>;
  readonly newJoinToken: CommandContext['newJoinToken'];
  readonly newUnlockKey: CommandContext['newUnlockKey'];
  /** The secret driver plugins. If absent, secrets cannot use drivers. */
  readonly secretDrivers?: SecretDrivers | undefined;
  readonly networkDrivers?: NetworkDrivers | undefined;
  readonly ca: Pick<CaReconciler, 'inquire'> | undefined;
  readonly leases: { renew(body: unknown): Lease | undefined };
  readonly autoscaler: { takeLoad(sent: SentLoad): void };
}

type DecideCommand = (...args: Parameters<Decide<unknown>>) => Decision;

/** Commands that may need a response from an external CA before they can be decided. */
const caCommands: ReadonlySet<string> = new Set(['cluster.update']);

/** Runs clients' commands on the leader: it gathers what a decision needs from outside the store, and proposes it to the committer. */
export class LeaderCommands {
  readonly #ports: LeaderCommandsPorts;

  constructor(ports: LeaderCommandsPorts) {
    this.#ports = ports;
  }

  subscribe(): Unsubscribe {
    return this.#ports.bus.subscribe(subjects.commands, (message) => this.#onMessage(message));
  }

  /**
   * Runs a command. Without the leader lease, the result is returned only after a record in the log has proved that this manager still
   * leads. Rejects with the command's Fault.
   * @param id names the command in its record
   */
  readonly run = async (name: string, body: unknown, id?: string): Promise<Committed<unknown>> => {
    const command = commands[name];
    if (command === undefined)
      throw new Fault('Unimplemented', `unknown command ${name.slice(0, 100)}`);
    const { committer, report, newJoinToken, newUnlockKey, random, diskSpace } = this.#ports;
    const refused = diskFullFault(name, diskSpace());
    if (refused !== undefined) throw refused;
    // This is a bus client's lease on a consumer or an actor, not the leader lease.
    const renewed = name === 'lease.hold' ? this.#renew(body) : undefined;
    if (renewed !== undefined) return renewed;
    const sender = senderIn(body);
    const helpers = { newJoinToken, newUnlockKey, random, nextRun, sha256, sender: sender?.by };
    // This context serves only the dry run that collects the requests to external CAs, so it needs no real IDs.
    const dryRunContext = { ...helpers, now: committer.now(), newId: () => '' };
    const ca = caCommands.has(name)
      ? await this.#ports.ca?.inquire(command, body, dryRunContext)
      : undefined;
    if (name === 'secret.create') await this.#checkSecretDriver(body);
    const networkPlugin = name === 'network.create' ? await this.#networkPlugin(body) : undefined;
    const cause = sender && { command: name, ...sender };
    const decide: DecideCommand = (view, ctx) =>
      decideOnce(command, view, { ...ctx, ...helpers, ...(ca && { ca }), networkPlugin }, body);
    // A consumer's acknowledgement may wait briefly to share a record with other writes. A separate record would delay those writes.
    const done = await tracer.run(name, traceparentIn(body), {}, (traceparent) =>
      this.#propose(decide, { id, cause, traceparent, canWait: name === 'consumer.ack' }),
    );
    // `service.load` pushes a custom metric, which the autoscaler keeps in memory only.
    if (name === 'service.load') this.#ports.autoscaler.takeLoad(done.result as SentLoad);
    const about = { command: name, id: idOf(body) ?? idOf(done.result), index: done.index };
    report('command', about, 'debug');
    return done;
  };

  /**
   * Renews a client's lease without a write, so that the renewal need not wait for the records of a busy swarm. Returns undefined if the
   * command has to be decided normally.
   */
  #renew(body: unknown): Committed<unknown> | undefined {
    const lease = this.#ports.leases.renew(body);
    if (lease === undefined) return undefined;
    const holder = lease.holder?.id;
    return this.#ports.committer.isCertain(
      (view) => view.get('lease', lease.id)?.holder?.id === holder,
    )
      ? { result: { holder }, index: lease.meta.version }
      : undefined;
  }

  /**
   * Proposes a decision. If the decision would publish new ports, the first attempt is abandoned by throwing `UncheckedPorts`. The nodes
   * are then queried for programs that listen on those ports, and the decision is proposed again unless a port is refused.
   */
  async #propose(decide: DecideCommand, origin: Origin): Promise<Committed<unknown>> {
    const { committer } = this.#ports;
    try {
      return await committer.propose((view, ctx) => {
        const decision = decide(view, ctx);
        // `rehearsed` holds the changes of a dry run, which are checked like real ones.
        const ports = newMeshPorts(view, decision.rehearsed ?? decision.changes);
        if (ports.length > 0) throw new UncheckedPorts(ports);
        return decision;
      }, origin);
    } catch (error) {
      if (!(error instanceof UncheckedPorts)) throw error;
      refuseHeldPorts(await findListeners(this.#ports, error.ports));
      return committer.propose(decide, origin);
    }
  }

  /** Rejects a new secret whose driver the leader cannot find, as Swarm does. */
  async #checkSecretDriver(input: unknown): Promise<void> {
    const { spec, apiVersion } = readBody('secret.create', specFields, input);
    const { Driver } = dependencySpecFrom('secret', spec, apiVersion);
    if (Driver !== undefined) await this.#ports.secretDrivers?.check(Driver.Name);
  }

  async #networkPlugin(input: unknown): Promise<CommandContext['networkPlugin']> {
    const { spec, apiVersion } = readBody('network.create', specFields, input);
    const plugin = networkPluginIn(spec, apiVersion);
    return plugin === undefined ? undefined : this.#ports.networkDrivers?.find(plugin.driver);
  }

  #onMessage({ subject, body, reply }: BusMessage): void {
    if (reply === undefined) return;
    const { command, report } = this.#ports;
    const responded = respond(reply, () => command(subjects.commandName(subject), body));
    background(responded, report, 'command_not_answered');
  }
}

/** Returns the sender that a command's body names. Managers fill it in for their clients. */
function senderIn(body: unknown): Pick<Cause, 'by' | 'via'> | undefined {
  const { by, via } = (body ?? {}) as { readonly by?: unknown; readonly via?: unknown };
  if (typeof by !== 'string' || by === '') return undefined;
  const sender = { by: by.slice(0, limits.nameLengthMax * 2) };
  if (typeof via !== 'string' || via === '') return sender;
  return { ...sender, via: via.slice(0, limits.senderLengthMax) };
}

/** Returns the `traceparent` of the span that a command comes from. */
function traceparentIn(body: unknown): string | undefined {
  const origin = (body as { readonly traceparent?: unknown } | undefined)?.traceparent;
  return typeof origin === 'string' ? origin : undefined;
}

const idOf = (value: unknown): unknown => (value as { readonly id?: unknown } | undefined)?.id;
