import { plainFields, sameData } from '../../common/same-data.ts';
import type { InspectedImage } from './offer.ts';
import { projectLabel } from './stack-builds.ts';

type Variant = Pick<InspectedImage, 'Architecture' | 'Os' | 'RootFS' | 'Config'>;

const contentOf = ({ Architecture, Os, RootFS, Config }: Variant): unknown => [
  Architecture,
  Os,
  RootFS?.Layers,
  // Earlier builds of the legacy builder lack this label, which is no reason to replace their tasks.
  { ...Config, Labels: { ...plainFields(Config?.['Labels']), [projectLabel]: '' } },
];

/**
 * Reports whether two builds result in the same containers: their layers and their whole configuration are equal on each platform. Their
 * IDs may still differ, by an attestation or by the media type of the manifest. Both must be inspected by the same engine.
 */
export const isSameBuild = (a: readonly Variant[], b: readonly Variant[]): boolean =>
  a.length > 0 && sameData(a.map(contentOf), b.map(contentOf));
