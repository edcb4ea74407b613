import * as access from './access.ts';
import * as actor from './actor.ts';
import * as alert from './alert.ts';
import * as client from './client.ts';
import * as cluster from './cluster.ts';
import { removableKinds, requireRemovable } from '../../releases/protection.ts';
import { type Command, command, field } from './command.ts';
import * as container from './container.ts';
import { createCommandFor, removeCommandFor, updateCommandFor } from './dependency.ts';
import * as encryption from './encryption.ts';
import * as homeBackup from './home-backup.ts';
import * as homeTransfer from './home-transfer.ts';
import * as home from './home.ts';
import * as job from './job.ts';
import * as join from './join.ts';
import * as keys from './keys.ts';
import * as lease from './lease.ts';
import * as manager from './manager.ts';
import * as network from './network.ts';
import { renewCommandFor } from './new-version.ts';
import * as node from './node.ts';
import * as proxy from './proxy.ts';
import * as recovery from './recovery.ts';
import * as registry from './registry.ts';
import * as release from './release.ts';
import * as service from './service.ts';
import * as ship from './ship.ts';
import * as stack from './stack.ts';
import * as volume from './volume.ts';

/** The modules whose exported commands are served. */
const modules: readonly object[] = [
  access,
  actor,
  alert,
  client,
  cluster,
  container,
  encryption,
  home,
  homeBackup,
  homeTransfer,
  job,
  join,
  keys,
  lease,
  manager,
  network,
  node,
  proxy,
  recovery,
  registry,
  release,
  service,
  ship,
  stack,
  volume,
  [createCommandFor, updateCommandFor, removeCommandFor, renewCommandFor].flatMap((of) => [
    of('secret'),
    of('config'),
  ]),
];

const isCommand = (value: unknown): value is Command =>
  typeof value === 'object' && value !== null && 'decide' in value;

/** Refuses to remove an object of a protected stack. A release runs the command itself as one of its steps, without this check. */
function withProtectionCheck(one: Command): Command {
  const kind = removableKinds.find((name) => one.name === `${name}.remove`);
  if (kind === undefined) return one;
  return command(one.name, { id: field.id }, (view, ctx, body) => {
    requireRemovable(view, kind, body.id);
    return one.decide(view, ctx, body);
  });
}

/** All commands by their names on the bus. The table has no prototype, because clients send the names. */
export const commands: Readonly<Record<string, Command>> = Object.assign(
  Object.create(null) as Record<string, Command>,
  Object.fromEntries(
    modules
      .flatMap(Object.values)
      .filter(isCommand)
      .map((one) => [one.name, withProtectionCheck(one)]),
  ),
);
