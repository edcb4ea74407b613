import * as v from 'valibot';
import { errorText, Fault, faultCodes, faultReasons } from '../domain/common/errors.ts';
import { reasonByText } from '../domain/common/fault-reasons.ts';
import { lenient, reader } from './wire.ts';

/** An error as messages carry it. A code that this version does not know is `Unknown`, as in gRPC. */
export const faultBody = v.pipe(
  v.object({
    code: v.pipe(v.string(), v.fallback(v.picklist(faultCodes), 'Unknown')),
    message: v.string(),
    origin: v.fallback(v.picklist(['manager', 'daemon']), 'manager'),
    reason: lenient(v.picklist(faultReasons)),
  }),
  v.transform(({ reason: given, ...fault }) => {
    const reason = given ?? reasonByText(fault.message);
    return { ...fault, ...(reason !== undefined && { reason }) };
  }),
);
export type WireFault = Readonly<v.InferOutput<typeof faultBody>>;
export const wireFaultFrom = reader(faultBody);

/** An error response, which any request may get. */
export const refusalBody = v.object({ ok: v.literal(false), error: faultBody });

/** Converts an error for sending. An error that is not a `Fault` is the sender's own failure, and gets the code `Internal`. */
export function wireFault(error: unknown): WireFault {
  if (!(error instanceof Fault))
    return { code: 'Internal', message: errorText(error), origin: 'manager' };
  const { code, message, origin, reason } = error;
  return { code, message, origin, ...(reason !== undefined && { reason }) };
}

/** Rebuilds the `Fault` that the sender threw. */
export const faultOf = ({ code, message, origin, reason }: WireFault): Fault =>
  new Fault(code, message, origin, reason);

/** Responds with the result of the work, or with its error. Never rejects. */
export async function respond(
  reply: ((body: unknown) => void) | undefined,
  work: () => Promise<object | void>,
): Promise<void> {
  await work().then(
    (result) => reply?.({ ok: true, ...result }),
    (error: unknown) => reply?.({ ok: false, error: wireFault(error) }),
  );
}
