import { readdirSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Machine } from '../ports.ts';

/**
 * Returns a function that enables hairpin mode on a bridge's container ports. It resolves with false if it fails or a port's MTU is
 * wrong. It uses sysfs, because each start of `ip` costs about 15 ms of CPU.
 */
export const hairpinIn =
  (devicesDir: string): Machine['hairpin'] =>
  async ({ bridge, vxlan, mtu }) => {
    const modeOf = (port: string): string => join(devicesDir, port, 'brport/hairpin_mode');
    try {
      const ports = readdirSync(join(devicesDir, bridge, 'brif')).filter((port) => port !== vxlan);
      if (ports.some((port) => numberIn(join(devicesDir, port, 'mtu')) !== mtu)) return false;
      const fresh = ports.filter((port) => numberIn(modeOf(port)) === 0);
      // The writes are asynchronous, because each waits for the kernel's RTNL lock.
      for (const port of fresh) await writeFile(modeOf(port), '1');
      return true;
    } catch {
      // sysfs is read-only or of another network namespace, or a container has just ended
      return false;
    }
  };

const numberIn = (file: string): number => Number(readFileSync(file, 'utf8'));
