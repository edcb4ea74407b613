// A reporter that delays the next test file until the machine has CPU time to spare. Some files mostly wait and others keep a core
// busy, so any fixed number of workers either wastes time or overloads the machine until the product's leases expire.

import { availableParallelism, cpus } from 'node:os';

const sampleMs = 250;
/** Long enough to include the start of the previous file's hosts. */
const windowMs = 5_000;
const spareCoresMin = 0.4;

/**
 * Work at a low priority gives way, so its time counts as spare.
 * @type {() => number}
 */
const machineSpareMs = () => cpus().reduce((sum, { times }) => sum + times.idle + times.nice, 0);

export default class Pacer {
  #running = 0;
  #queue = Promise.resolve();
  #wake = () => {};
  #spareMs;

  constructor(_config, { spareMs = machineSpareMs }) {
    this.#spareMs = spareMs;
  }

  /** Jest awaits this before it gives the file to a worker. */
  onTestFileStart() {
    this.#queue = this.#queue.then(() => this.#admit());
    return this.#queue;
  }

  onTestFileResult() {
    this.#running -= 1;
    this.#wake();
  }

  /** Jest announces a worker's next file before the result of its last one, so most waits end at once. */
  #sampleOrResult() {
    return new Promise((resolve) => {
      this.#wake = resolve;
      setTimeout(resolve, sampleMs);
    });
  }

  async #admit() {
    const samples = [];
    for (; this.#running >= availableParallelism(); await this.#sampleOrResult()) {
      samples.push(this.#spareMs());
      if (samples.length > windowMs / sampleMs && samples.at(-1) - samples.shift() >= spareCoresMin * windowMs) break;
    }
    this.#running += 1;
  }
}
