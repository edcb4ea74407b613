import * as v from 'valibot';
import { checkedText, decodedText } from '../../common/decoded-text.ts';
import type { RecoveryAccess } from './repository.ts';

/** `recovery.json`: all that a restore needs. */
export interface RecoveryFile extends RecoveryAccess {
  readonly swarmId: string;
  /** The creation time, in ms since the epoch. */
  readonly createdAt: number;
}

const format = 1;
const token = v.pipe(v.string(), v.regex(/^[\w+/=-]{1,200}$/));
const schema = v.object({
  natswarmRecovery: v.literal(format),
  swarm: token,
  createdAt: v.pipe(v.string(), v.transform(Date.parse), v.finite()),
  repositoryId: v.pipe(token, v.regex(/^\w+$/)),
  stateKey: token,
  restic: v.string(),
});

export const recoveryFileText = ({
  swarmId,
  createdAt,
  repositoryId,
  stateKey,
  settings,
}: RecoveryFile): string =>
  `${JSON.stringify(
    {
      natswarmRecovery: format,
      swarm: swarmId,
      createdAt: new Date(createdAt).toISOString(),
      repositoryId,
      stateKey,
      restic: settings,
    },
    undefined,
    2,
  )}\n`;

/** Undoes what a password manager or a chat adds: text or a fence around the object, and other spaces between its tokens. */
const extractJson = (text: string): string =>
  (/\{[^"{]*"(?:[^"\\]|\\.)*"(?:[^"}]|"(?:[^"\\]|\\.)*")*\}/s.exec(text)?.[0] ?? '').replaceAll(
    /("(?:[^"\\]|\\.)*")|[\s\u200b\ufffd]/g,
    (_, string?: string) => string ?? ' ',
  );

/** Parses a recovery file. Its errors never quote the content, which is secret. */
export function parseRecoveryFile(content: string | Uint8Array): RecoveryFile {
  const json = v.safeParse(
    v.pipe(v.string(), v.parseJson(), v.looseObject({ natswarmRecovery: v.number() })),
    extractJson(typeof content === 'string' ? content : checkedText(decodedText(content), 'it')),
  );
  if (!json.success) throw new Error('it is not a recovery file, or is damaged');
  if (json.output.natswarmRecovery > format)
    throw new Error('it was written by a newer natswarm: upgrade this client');
  const { success, output, issues } = v.safeParse(schema, json.output);
  if (!success)
    throw new Error(`its field "${String(issues[0].path?.[0].key)}" is missing or damaged`);
  const { swarm: swarmId, createdAt, repositoryId, stateKey, restic: settings } = output;
  return { swarmId, createdAt, repositoryId, stateKey, settings };
}
