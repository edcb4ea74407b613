import { isOlder, requirements, versionIn } from '../../domain/requirements.ts';
import { runProcess } from '../../lib/process.ts';

const { natsServer } = requirements;
const patienceMs = 10_000;

/** Returns why a nats-server is too old. Without a version, or if it does not run, its start shows the reason. */
export async function serverFault(binary: string): Promise<string | undefined> {
  const said = await runProcess([binary, '--version'], { timeoutMs: patienceMs }).then(
    ({ stdout }) => stdout,
    () => '',
  );
  const version = versionIn(said);
  return version !== undefined && isOlder(version, natsServer.oldest)
    ? `nats-server ${version} (${binary}) is too old: ${natsServer.todo}`
    : undefined;
}
