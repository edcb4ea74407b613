import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Machine } from '../ports.ts';

const table = 'table inet drill_natswarm';
const removal = `add ${table}\ndelete ${table}\n`;

/** Returns rules that forward connections only to containers. Packets between nodes are unaffected, as the node itself sends them. */
const rules = (bridges: string): string => `${table} {
  chain outbound {
    type filter hook forward priority filter - 20; policy accept;
    ct direction reply accept
    oifname "${bridges}" accept
    oifname "docker0" accept
    oifname "br-*" accept
    meta l4proto tcp reject with tcp reset
    reject
  }
}`;

/** Keeps the containers of a recovery drill (a test restore) from reaching anything outside the swarm. */
export class Quarantine {
  readonly #machine: Pick<Machine, 'nft'>;
  readonly #bridges: string;
  readonly #marker: string;
  #isOn: boolean;

  /** Reads the state from `marker`, a file that lasts as long as the rules: longer than the daemon, but only until a reboot. */
  constructor(machine: Pick<Machine, 'nft'>, bridges: string, marker: string) {
    this.#machine = machine;
    this.#bridges = bridges;
    this.#marker = marker;
    this.#isOn = existsSync(marker);
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /** Turns the quarantine on. Calling it again restores the rules after a flush. */
  async begin(): Promise<void> {
    this.#isOn = true;
    await mkdir(dirname(this.#marker), { recursive: true });
    await writeFile(this.#marker, '');
    await this.#machine.nft(removal + rules(this.#bridges));
  }

  async end(): Promise<void> {
    if (!this.#isOn) return;
    this.#isOn = false;
    await this.#machine.nft(removal);
    await rm(this.#marker, { force: true });
  }
}
