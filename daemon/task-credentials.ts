import { chmodSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CredentialStore } from '../actors/agent/ports/hooks.ts';
import {
  createRequest,
  generateKeys,
  privateKeyFromPem,
  privateKeyToPem,
  readCertificate,
} from '../pki/mod.ts';

/**
 * Stores the bus credentials of tasks. Any user in the container can read them; on the host, the parent directory admits only root.
 * @param taskDir a task's directory, in memory
 */
export function taskCredentials(taskDir: (taskId: string) => string): CredentialStore {
  const pathOf = (taskId: string, name = ''): string => join(taskDir(taskId), 'client', name);
  const replace = (taskId: string, name: string, text: string): void => {
    const next = pathOf(taskId, `.${name}`);
    writeFileSync(next, text);
    // Set the mode explicitly, so that the daemon's umask does not apply.
    chmodSync(next, 0o644);
    renameSync(next, pathOf(taskId, name));
  };
  const has = (taskId: string): boolean => existsSync(pathOf(taskId, 'key.pem'));
  return {
    has,
    create(taskId) {
      const dir = pathOf(taskId);
      mkdirSync(dir, { recursive: true, mode: 0o700 });
      chmodSync(dir, 0o755);
      if (!has(taskId)) replace(taskId, 'key.pem', privateKeyToPem(generateKeys().privateKey));
      return dir;
    },
    request: (taskId) =>
      createRequest(privateKeyFromPem(readFileSync(pathOf(taskId, 'key.pem'), 'utf8'))),
    write(id, { certificate, roots, servers }) {
      const { notBeforeMs, notAfterMs } = readCertificate(certificate);
      // The roots are written first, because managers may already have certificates from a new root.
      replace(id, 'ca.pem', roots);
      replace(id, 'cert.pem', certificate);
      const identity = { id, servers, renewedBy: 'node' };
      replace(id, 'client.json', `${JSON.stringify(identity, undefined, 2)}\n`);
      return { notBefore: notBeforeMs, notAfter: notAfterMs };
    },
  };
}
