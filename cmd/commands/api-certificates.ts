import { join, resolve } from 'node:path';
import type { Command } from 'commander';
import { ownFolder, replaceFlag, requireFree, writeOwnFile } from '../../client/new-file.ts';
import { shellWord } from '../../domain/common/shell.ts';
import { runAndExit } from '../reporting.ts';

const validityMs = 5 * 365 * 24 * 3_600_000;

interface Options {
  readonly address: readonly string[];
  readonly replace?: boolean;
}

export function addApiCertificatesCommand(program: Command): void {
  program
    .command('api-certificates <DIR>')
    .description('generate TLS certificates for remote API access in DIR/server and DIR/client')
    .requiredOption(
      '--address <NAME|IP...>',
      'host names and IP addresses that clients use to reach the daemons',
    )
    .option(...replaceFlag)
    .action((dir: string, { address, replace }: Options) =>
      runAndExit(() => makeCertificates(resolve(dir), address, Date.now(), replace)),
    );
}

/**
 * Writes a server and a client certificate, and returns usage instructions. The root CA signs only these two and its key is discarded,
 * so nobody can issue another certificate that the daemons accept.
 */
async function makeCertificates(
  dir: string,
  addresses: readonly string[],
  nowMs: number,
  isReplacing = false,
): Promise<string> {
  ownFolder(dir);
  if (!isReplacing) for (const name of ['server', 'client']) requireFree(join(dir, name));
  for (const address of addresses)
    if (!/^[A-Za-z0-9.:-]+$/.test(address))
      throw new Error(`"${address}" is neither a host name nor an IP address`);
  const pki = await import('../../pki/mod.ts');
  const { generateKeys, issueEndCertificate, issueRoot, makeIssuer, privateKeyToPem } = pki;
  const rootKey = generateKeys().privateKey;
  const ca = issueRoot({ key: rootKey, nowMs, validityMs, name: 'natswarm API' });
  const issuer = makeIssuer(ca, rootKey);
  const write = (side: string, names: readonly string[]): void => {
    const { privateKey, publicKey } = generateKeys();
    const options = { issuer, publicKey, nowMs, validityMs, name: `natswarm API ${side}`, names };
    const file = ownFolder(join(dir, side));
    writeOwnFile(file('ca.pem'), ca, isReplacing);
    writeOwnFile(file('cert.pem'), issueEndCertificate(options), isReplacing);
    writeOwnFile(file('key.pem'), privateKeyToPem(privateKey), isReplacing);
  };
  write('server', addresses);
  write('client', []);
  const file = (name: string): string => join(dir, 'client', name);
  const endpoint = `host=tcp://${addresses[0]}:2376,ca=${file('ca.pem')},cert=${file('cert.pem')},key=${file('key.pem')}`;
  return `On each node that is to serve the API (each needs a copy of ${join(dir, 'server')}):
  natswarm daemon --host unix:///run/natswarm.sock --host tcp://0.0.0.0:2376 --tls-dir ${shellWord(join(dir, 'server'))}
On the client:
  docker context create natswarm --docker ${shellWord(endpoint)}
${file('key.pem')} gives root access to these nodes: keep it private.`;
}
