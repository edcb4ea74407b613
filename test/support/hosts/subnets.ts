import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';

export interface ReservedSubnet {
  /** The first three numbers of its addresses. */
  readonly subnet: string;
  release(): void;
}

/**
 * Finds a subnet that no other set of hosts has, because this machine may get an address in each. The lock is an abstract socket, which
 * ends with its process.
 */
export async function reserveSubnet(): Promise<ReservedSubnet> {
  for (;;) {
    const subnet = `10.77.${randomInt(128, 256)}`;
    const lock = createServer().unref();
    try {
      await once(lock.listen(`\0natswarm-test-${subnet}`), 'listening');
      return { subnet, release: () => lock.close() };
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    }
  }
}
