import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import { name, reader } from './wire.ts';

const id = name(limits.descriptionNameMax);

/** The leader's request that a node unmount a CSI volume that none of its tasks uses. */
const volumeLeave = v.object({ id, volumeId: name(limits.statusTextLengthMax), driver: id });
export const volumeLeaveFrom = reader(volumeLeave);
