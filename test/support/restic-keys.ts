// Each call of restic spends about 0.7 CPU-seconds on deriving its key, and no option lowers that. A key file states its own cost,
// so this rewrites the file. The format is in restic's doc/design.rst, "Keys, Encryption and MAC".

import { createCipheriv, createHash, scryptSync } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseRecoveryFile } from '../../domain/volumes/recovery/file.ts';

interface KeyFile {
  readonly N: number;
  readonly r: number;
  readonly p: number;
  readonly salt: string;
  /** The nonce, the encrypted master key, and its MAC. */
  readonly data: string;
}

/** 32 bytes for AES, then 32 for the MAC. */
const derive = (password: string, { N, r, p, salt }: KeyFile): Buffer =>
  scryptSync(password, Buffer.from(salt, 'base64'), 64, { N, r, p, maxmem: 2 ** 28 });

const littleEndian = (bytes: Buffer): bigint =>
  bytes.reduceRight((sum, byte) => (sum << 8n) + BigInt(byte), 0n);

function poly1305Aes(key: Buffer, nonce: Buffer, message: Buffer): Buffer {
  const r = littleEndian(key.subarray(48)) & 0x0ffffffc_0ffffffc_0ffffffc_0fffffffn;
  let sum = 0n;
  for (let at = 0; at < message.length; at += 16) {
    const block = Buffer.concat([message.subarray(at, at + 16), Buffer.of(1)]);
    sum = ((sum + littleEndian(block)) * r) % ((1n << 130n) - 5n);
  }
  sum += littleEndian(createCipheriv('aes-128-ecb', key.subarray(32, 48), null).update(nonce));
  return Buffer.from(Array.from({ length: 16 }, (_, n) => Number((sum >> BigInt(8 * n)) & 255n)));
}

/** A key file with the same master key that opens at once. Its ID is its SHA-256, and its name. */
export function cheapKey(
  original: string,
  password: string,
  newPassword = password,
): { readonly id: string; readonly text: string } {
  const file = JSON.parse(original) as KeyFile;
  const cheap = { ...file, N: 128, r: 1, p: 1 };
  const [from, to] = [derive(password, file), derive(newPassword, cheap)];
  const stored = Buffer.from(file.data, 'base64');
  const [nonce, encrypted] = [stored.subarray(0, 16), stored.subarray(16, -16)];
  if (!poly1305Aes(from, nonce, encrypted).equals(stored.subarray(-16)))
    throw new Error('the password does not open the key');
  const crypt = (key: Buffer, bytes: Buffer): Buffer =>
    createCipheriv('aes-256-ctr', key.subarray(0, 32), nonce).update(bytes);
  const body = crypt(to, crypt(from, encrypted));
  const data = Buffer.concat([nonce, body, poly1305Aes(to, nonce, body)]).toString('base64');
  const text = JSON.stringify({ ...cheap, data });
  return { id: createHash('sha256').update(text).digest('hex'), text };
}

/**
 * Makes the repositories in a directory open at once. Their passwords and contents stay.
 * @param recoveryFile its path, if the swarm's state is among them
 */
export function cheapenKeys(dir: string, password: string, recoveryFile = ''): void {
  for (const name of readdirSync(dir).filter((one) => !one.startsWith('.'))) {
    const own = name.startsWith('_state')
      ? parseRecoveryFile(readFileSync(recoveryFile, 'utf8')).stateKey
      : password;
    const [keys, draft] = [join(dir, name, 'keys'), join(dir, name, 'draft')];
    for (const old of readdirSync(keys)) {
      const { id, text } = cheapKey(readFileSync(join(keys, old), 'utf8'), own);
      if (id === old) continue;
      writeFileSync(draft, text);
      renameSync(draft, join(keys, id));
      rmSync(join(keys, old));
    }
  }
}
