import { isOlder, requirements, versionIn } from '../../domain/common/requirements.ts';
import { runProcess } from '../../lib/process.ts';

const { natsServer } = requirements;
const timeoutMs = 10_000;

/** Returns an error message if nats-server is too old. A binary that reports no version passes, because starting it shows the reason. */
export async function serverFault(binary: string): Promise<string | undefined> {
  const output = await runProcess([binary, '--version'], { timeoutMs }).then(
    ({ stdout }) => stdout,
    () => '',
  );
  const version = versionIn(output);
  return version !== undefined && isOlder(version, natsServer.oldest)
    ? `nats-server ${version} (${binary}) is too old: ${natsServer.todo}`
    : undefined;
}
