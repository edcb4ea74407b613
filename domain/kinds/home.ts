import type { VolumeHome } from '../model/volume-home.ts';
import { kindRow } from './kind.ts';

export const homeKind = kindRow<VolumeHome>()({
  hasVersionOfSpec: false,
  indexes: {
    anonymousOf: ({ anonymousOf }) => anonymousOf,
    transfer: ({ transfer }) => transfer?.id,
  },
});
