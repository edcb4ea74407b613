import type { Swarm } from '../../sdk/mod.ts';
import { run, SLEEP } from '../support/engine.ts';
import { median, timed } from './statistics.ts';

const outputBytes = 20_000_000;
/** `runJob` reads only this many of a finished job's last lines. */
const linesMax = 10_000;

/** Compares how long `runJob` and `docker service logs` take to read the output of a finished job on a worker. */
export async function measureOutput(
  swarm: Swarm,
  socket: string,
  progress: (line: string) => void,
): Promise<number> {
  const ratioFor = async (lineBytes: number): Promise<number> => {
    const name = `output-${lineBytes}`;
    const script = `yes $(printf %0${lineBytes - 1}d 0) | head -c ${outputBytes}`;
    const spec = {
      TaskTemplate: {
        ContainerSpec: { Image: SLEEP, Command: ['sh', '-c', script] },
        Placement: { Constraints: ['node.role==worker'] },
      },
    };
    const withSdk = async (): Promise<void> => {
      let missing = Math.min(outputBytes / lineBytes, linesMax) * (lineBytes - 1);
      await swarm.runJob(name, { spec, onLog: ({ text }) => (missing -= text.length) });
      if (missing !== 0) throw new Error(`${name}: ${missing} characters are missing`);
    };
    const withCli = async (): Promise<void> => {
      const command = `docker -H unix://${socket} service logs --raw ${name} | wc -c`;
      const { stdout } = await run(['sh', '-c', command]);
      if (Number(stdout) !== outputBytes)
        throw new Error(`${name}: the CLI printed ${stdout} bytes`);
    };
    await swarm.runJob(name, { spec });
    const sdk: number[] = [];
    const cli: number[] = [];
    while (sdk.length < 5) {
      sdk.push(await timed(withSdk));
      cli.push(await timed(withCli));
    }
    progress(`${name}: runJob ${Math.round(median(sdk))} ms, CLI ${Math.round(median(cli))} ms`);
    return median(sdk) / median(cli);
  };

  return Math.max(await ratioFor(500), await ratioFor(2_000), await ratioFor(50_000));
}
