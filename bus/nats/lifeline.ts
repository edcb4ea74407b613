import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NatsConnection } from 'nats';
import { searchMs } from '../../domain/orchestration/sessions/leader-search.ts';
import { systemClock, untilTick } from '../../lib/clock.ts';

/** How often the server gets a ping, and how long it may stay silent, ms. */
const pingEveryMs = 500;
const silentMs = 600;
/** The pause between attempts to reach a server, ms. After `quickTries` attempts it is `trySlowlyEveryMs`. Each may take `tryMs`. */
const tryEveryMs = 150;
const quickTries = 40;
const trySlowlyEveryMs = 1_000;
const tryMs = searchMs.greeting;
/** How much longer the old connection is awaited after a greeting. If the whole server was stalled, it responds too. */
const graceMs = 50;

/**
 * Watches a connection while it lasts. TCP retransmits at growing intervals: after a network outage of 2 s an old connection
 * may stay mute for 1.5 s more, while a new one works at once. So when the server is silent, new connections are tried beside
 * the old one. `onMute` gets the server that sent its greeting (NATS' `INFO` line) on one of them while the old one was still silent.
 */
export async function watchForSilence(
  connection: NatsConnection,
  servers: () => readonly string[],
  onMute: (server: string) => void,
): Promise<void> {
  while (!connection.isClosed()) {
    await pause(untilTick(systemClock, pingEveryMs));
    // A flush sends a ping and waits for the pong. It fails if the connection closes, which also ends the wait.
    const pong = connection.flush().then(
      () => true,
      () => true,
    );
    if (await arrivesWithin(silentMs, pong)) continue;
    const reachableServer = await firstGreeting(servers, pong);
    if (reachableServer === undefined) continue;
    if (await arrivesWithin(graceMs, pong)) continue;
    onMute(reachableServer);
    return;
  }
}

/** Dials all servers repeatedly, and returns the first that sends its greeting. Returns undefined if `giveUp` resolves before that. */
export async function firstGreeting(
  servers: () => readonly string[],
  giveUp: Promise<unknown>,
): Promise<string | undefined> {
  const end = new AbortController();
  const { promise: greeting, resolve: greeted } = Promise.withResolvers<string>();
  const settled = Promise.race([greeting, giveUp.then(() => undefined)]);
  const close = (): void => end.abort();
  settled.then(close, close);
  for (let tries = 0; !end.signal.aborted; tries++) {
    for (const server of servers()) awaitGreeting(server, end.signal, greeted);
    const pauseMs = tries < quickTries ? tryEveryMs : trySlowlyEveryMs;
    await Promise.race([settled, pause(pauseMs)]);
  }
  return settled;
}

/** Opens a TCP connection and calls `onGreeting` on its first data. Only a working server sends any; the kernel just accepts. */
function awaitGreeting(
  server: string,
  signal: AbortSignal,
  onGreeting: (server: string) => void,
): void {
  const { hostname, port } = new URL(`nats://${server}`);
  const socket = connect({ host: hostname.replaceAll(/[[\]]/g, ''), port: Number(port) });
  const close = (): void => {
    signal.removeEventListener('abort', close);
    socket.destroy();
  };
  signal.addEventListener('abort', close);
  socket.setTimeout(tryMs, close);
  socket.once('error', close);
  socket.once('close', close);
  socket.once('data', () => {
    close();
    onGreeting(server);
  });
}

/** Returns the response, or false after `ms`. It clears its timer, which would wake an idle daemon needlessly, even with `unref`. */
function arrivesWithin(ms: number, response: Promise<boolean>): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, ms, false);
    response.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}

const pause = (ms: number): Promise<void> => sleep(ms, undefined, { ref: false });
