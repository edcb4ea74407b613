import { hashOf } from '../../../bus/log-entry.ts';
import type { Sha256 } from '../../../domain/releases/secret-values.ts';

export const sha256: Sha256 = (text) => hashOf(new TextEncoder().encode(text));
