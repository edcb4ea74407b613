import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { request } from 'node:https';
import { Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import type { TLSSocket } from 'node:tls';
import type { JobRun } from '../../actors/agent/ports/storage.ts';
import type { BusTls } from '../../bus/nats/dialer.ts';
import type { VolumeJob, VolumeOffer } from '../../bus/storage-bodies.ts';
import { entryIn } from '../../domain/maps.ts';
import type { MemberOf } from '../images/member.ts';
import { flushDisk, launch, withPrograms } from './programs.ts';

/*
 * rsync between nodes, on the image port. `GET /volumes/NAME/rsync` upgrades to rsync's daemon protocol. `GET /volumes/NAME/changes`
 * lists the files whose inode has changed since the move began, which size and modification time need not show.
 */

export interface PeerPorts {
  readonly tls: () => BusTls;
  readonly memberOf: MemberOf;
}

type Peer = Extract<VolumeJob, { do: 'pull' }>['peer'];

/** How long an offer is valid without a renewal, and how long a connection may be silent, ms. */
const offerMs = 30_000;
const silenceMs = 120_000;
const connectMs = 5_000;
const connectionsPerOfferMax = 4;
/** rsync's exit code for files that were deleted while it ran. */
const vanished = 24;

interface Offered extends VolumeOffer {
  readonly dir: string;
  readonly end: AbortController;
  readonly timer: NodeJS.Timeout;
  connections: number;
}

/** Serves each volume to the one peer that the leader has named. */
export class VolumeSender {
  readonly #memberOf: MemberOf;
  readonly #offers = new Map<string, Offered>();

  constructor(memberOf: MemberOf) {
    this.#memberOf = memberOf;
  }

  offer(offer: VolumeOffer, dir: string): void {
    const { volume, peer, since } = offer;
    const before = this.#offers.get(volume);
    if (before?.peer !== peer || before.since !== since) this.withdraw(volume);
    const begin = (): Offered => {
      const timer = setTimeout(() => this.withdraw(volume), offerMs).unref();
      return { ...offer, dir, timer, end: new AbortController(), connections: 0 };
    };
    entryIn(this.#offers, volume, begin).timer.refresh();
  }

  withdraw(volume: string): void {
    const { end, timer } = this.#offers.get(volume) ?? {};
    this.#offers.delete(volume);
    clearTimeout(timer);
    end?.abort();
  }

  /** Rejects if the response is incomplete. */
  async serve(req: IncomingMessage, res: ServerResponse | Socket): Promise<void> {
    const [, volume = '', what] = /^\/volumes\/([^/]+)\/(rsync|changes)$/.exec(req.url ?? '') ?? [];
    const offer = this.#offers.get(volume);
    const isAllowed = offer !== undefined && offer.peer === this.#memberOf(req.socket as TLSSocket);
    if (
      !isAllowed ||
      offer.connections >= connectionsPerOfferMax ||
      (what === 'rsync') !== res instanceof Socket
    ) {
      req.socket.end(
        'HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n',
        () => res.destroy(),
      );
      return;
    }
    offer.connections += 1;
    await withPrograms(offer.end.signal, async (scope) => {
      const options = { cwd: offer.dir, scope, sandbox: 'ro' } as const;
      const { stdin, stdout, done } = launch(
        what === 'rsync'
          ? ['rsync', '--server', '--daemon', '--config=/rsyncd.conf', '.']
          : [
              'find',
              '.',
              '-type',
              'f',
              '-newerct',
              `@${Math.floor(offer.since / 1_000) - 1}`,
              '-print0',
            ],
        options,
      );
      if (res instanceof Socket) {
        res.write(
          'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: rsync\r\n\r\n',
        );
        res.pipe(stdin);
      }
      stdout.pipe(res, { end: false });
      await Promise.race([Promise.all([once(stdout, 'end'), done]), once(res, 'close')]);
      res.end();
    }).finally(() => (offer.connections -= 1));
  }
}

function openPeer(
  { tls, memberOf }: PeerPorts,
  { addr, port, nodeId }: Peer,
  path: string,
  scope: AbortSignal,
): Promise<IncomingMessage> {
  const headers = path.endsWith('/rsync') ? { connection: 'Upgrade', upgrade: 'rsync' } : {};
  return new Promise((resolve, reject) => {
    const fail = (why: string): void =>
      reject(new Error(`the source at ${addr}, port ${port}/tcp: ${why}`));
    const accept = (res: IncomingMessage, _socket?: unknown, head?: Buffer): void => {
      res.socket.on('error', () => undefined).unshift(head ?? Buffer.alloc(0));
      if (res.statusCode === 101 || res.statusCode === 200) resolve(res);
      else fail(`status ${res.statusCode}`);
    };
    // the node's ID is compared in place of its address
    const req = request(
      {
        ...tls(),
        host: addr,
        port,
        path,
        headers,
        agent: false,
        timeout: connectMs,
        checkServerIdentity: () => undefined,
      },
      accept,
    );
    req.on('upgrade', accept).on('error', (error) => fail(error.message));
    req.on('socket', (socket) => {
      scope.addEventListener('abort', () => socket.destroy());
      socket.on('timeout', () => socket.destroy(new Error('no response')));
      socket.on('secureConnect', () => {
        if (memberOf(socket as TLSSocket) === nodeId) socket.setTimeout(silenceMs);
        else socket.destroy(new Error('another node responds there'));
      });
    });
    req.end();
  });
}

export interface Pull extends JobRun {
  readonly volume: string;
  readonly dir: string;
  readonly peer: Peer;
  /** The source is at rest, and the result must be exact. */
  readonly isFinal: boolean;
  /** Compare contents, because a power failure may have damaged files that look complete. */
  readonly isSuspect: boolean;
}

export function pullVolume(ports: PeerPorts, pull: Pull): Promise<void> {
  const { volume, dir, peer, isFinal, isSuspect, onProgress } = pull;
  return withPrograms(pull.scope, async (scope) => {
    const options = { cwd: dir, scope, sandbox: 'rw' } as const;
    if (isFinal) {
      // a directory of the source may still be a file here, which touch reports with 123
      const outdate = launch(['xargs', '-0r', 'touch', '-ch', '--date=@1.000000001', '--'], {
        ...options,
        tolerated: 123,
      });
      await pipeline(
        await openPeer(ports, peer, `/volumes/${volume}/changes`, scope),
        outdate.stdin,
      );
      await outdate.done;
    }
    const { socket } = await openPeer(ports, peer, `/volumes/${volume}/rsync`, scope);
    const flags = [
      '-aHAXS',
      '--numeric-ids',
      '--delete',
      '--blocking-io',
      '--modify-window=-1',
      `--timeout=${silenceMs / 1_000}`,
      ...(isSuspect ? ['--checksum'] : []),
    ];
    const command = [
      'rsync',
      ...flags,
      "--rsh=sh -c 'exec 4<&0; cat <&4 >&3 & exec cat <&3'",
      'source::volume/',
      '/volume/',
    ];
    const { channel, stdout, done } = launch(command, {
      ...options,
      tolerated: isFinal ? 0 : vanished,
    });
    stdout.resume();
    socket.on('data', () => onProgress(socket.bytesRead)).on('close', () => channel.end());
    socket.pipe(channel).pipe(socket);
    await done;
    await flushDisk(dir, scope);
  });
}
