import * as v from 'valibot';
import { checkpointBody } from '../../../bus/checkpoint-body.ts';
import { pack, unpack } from '../../../bus/codec.ts';
import { readAs } from '../../../bus/wire.ts';
import { upgraded } from '../../../domain/store/format/format.ts';
import { backupFormat } from '../../../domain/store/format/formats.ts';
import type { SavedImage } from '../../../domain/model/recovery.ts';

const integer = v.pipe(v.number(), v.safeInteger());
const backupBody = v.object({
  clusterId: v.string(),
  /** Generation of the log that the state comes from. */
  generation: integer,
  at: integer,
  ...checkpointBody.entries,
});
/** The state of a cluster, as `natswarm backup` keeps it. */
export type Backup = Readonly<v.InferOutput<typeof backupBody> & { version: number }>;

export const packBackup = (backup: Omit<Backup, 'version'>): Uint8Array =>
  pack({ version: backupFormat.version, ...backup });

export function unpackBackup(bytes: Uint8Array): Backup {
  const { version, ...content } = unpack(bytes) as Partial<Backup>;
  if (version === undefined) throw new Error('it is damaged');
  const backup = readAs(backupBody, upgraded(backupFormat, version, content));
  if (backup === undefined) throw new Error('it is damaged');
  return { version, ...backup };
}

const text = v.string();
const recoveryBody = v.object({
  backup: v.instance(Uint8Array),
  images: v.array(v.object({ name: text, key: text, platform: text })),
});

/** Encodes what disaster recovery stores: a backup, and the list of the images that were saved with it. */
export const packRecovery = (backup: Uint8Array, images: readonly SavedImage[]): Uint8Array =>
  pack({ backup, images });

export function unpackRecovery(bytes: Uint8Array): {
  backup: Backup;
  images: readonly SavedImage[];
} {
  const body = readAs(recoveryBody, unpack(bytes));
  if (body === undefined) throw new Error('it is damaged');
  return { backup: unpackBackup(body.backup), images: body.images };
}
