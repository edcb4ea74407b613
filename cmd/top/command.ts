import type { Command } from 'commander';
import { findHost } from '../../client/ask-daemon.ts';
import { DashboardSource } from '../../client/dashboard-source.ts';
import type { State } from '../../dashboard/model/state.ts';
import { verdictOf } from '../../dashboard/model/verdict.ts';
import { Relay } from '../../dashboard/server/relay.ts';
import { daemonCommand } from '../../client/host.ts';
import { reporting } from '../reporting.ts';
import { draw, type Seen } from './draw.ts';
import { firstLook, press } from './look.ts';
import { Screen } from './screen.ts';

/** Nodes publish their load every 10 s; a table waits as long for it, ms. */
const loadMsMax = 12_000;

export function addTopCommand(program: Command): void {
  daemonCommand(program, 'top', 'show live node and service resource usage (manager only)')
    .addHelpText(
      'after',
      '\nKeys: s changes the sort column, / filters by name, Esc clears the filter, q quits.\nWithout a terminal, prints one table after waiting up to 12 s for node metrics. NO_COLOR=1 disables colors.',
    )
    .action(({ host }: { readonly host?: string }) =>
      reporting(async () => {
        const daemon = new DashboardSource(await findHost(host));
        const { stdin, stdout, env } = process;
        const isLive = stdin.isTTY && stdout.isTTY && env['TERM'] !== 'dumb';
        return isLive ? live(daemon) : once(daemon);
      }),
    );
}

/** Calls `onSeen` after each change, and when the connection is lost; `fail` if there is no state. Returns how to end that. */
function follow(
  daemon: DashboardSource,
  onSeen: (seen: Seen) => void,
  fail: (error: Error) => void,
): () => void {
  const relay = new Relay({
    daemon,
    hasLogs: true,
    log: (event, fields) => fail(new Error(`${event}: ${JSON.stringify(fields)}`)),
  });
  relay.open({
    write: () => {
      const { state, connection } = relay;
      if (state !== undefined) return onSeen({ state, connection });
      const { title, more } = verdictOf({ state, connection, count: 0 });
      fail(new Error(more === '' ? title : `${title}: ${more}`));
    },
  });
  return () => relay.close();
}

/** Resolves with one table. */
async function once(daemon: DashboardSource): Promise<string> {
  let close = (): void => undefined;
  let timer: NodeJS.Timeout | undefined;
  try {
    const seen = await new Promise<Seen>((resolve, reject) => {
      let last: Seen | undefined;
      const onSeen = (now: Seen): void => {
        last = now;
        timer ??= setTimeout(() => last && resolve(last), loadMsMax);
        if (now.connection.kind !== 'live' || isMeasured(now.state)) resolve(now);
      };
      close = follow(daemon, onSeen, reject);
    });
    const size = { columns: Number.POSITIVE_INFINITY, rows: Number.POSITIVE_INFINITY };
    return draw(seen, size, { hasColours: false }).join('\n');
  } finally {
    clearTimeout(timer);
    close();
  }
}

const isMeasured = ({ nodes, load }: State): boolean =>
  nodes.every((node, number) => node?.state !== 'ready' || load.has(number));

/** Draws until the user quits. */
async function live(daemon: DashboardSource): Promise<undefined> {
  const screen = new Screen();
  let close = (): void => undefined;
  try {
    await new Promise<void>((resolve, reject) => {
      let look = firstLook;
      let seen: Seen | undefined;
      const redraw = (): void => {
        if (seen === undefined) return;
        const hasColours = process.stdout.hasColors();
        screen.draw(draw(seen, screen.size, { look, hasColours }));
      };
      const onKey: Parameters<Screen['open']>[0] = (key) => {
        const next = press(look, key);
        if (next === undefined) return resolve();
        look = next;
        redraw();
      };
      const onSeen = (now: Seen): void => {
        seen = now;
        if (!screen.isOpen) screen.open(onKey, redraw);
        try {
          redraw();
        } catch (error) {
          reject(error as Error);
        }
      };
      close = follow(daemon, onSeen, reject);
    });
  } finally {
    close();
    screen.close();
  }
}
