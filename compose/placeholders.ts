import { basename } from 'node:path';
import { isCommitted } from './git-files.ts';

/**
 * Whether the path is a README or a licence as every clone has it, and therefore no data. One that the user has changed, or that
 * Git does not track or cannot examine, is data.
 */
export const isPlaceholder = async (path: string): Promise<boolean> =>
  /^(?:README|LICENSE)/i.test(basename(path)) && isCommitted(path).catch(() => false);
