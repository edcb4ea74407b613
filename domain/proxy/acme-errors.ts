import type { Registration } from '../model/proxy.ts';
import { printableLine } from '../common/printable.ts';

/** An error document of RFC 8555. */
export interface AcmeProblem {
  readonly type?: string | undefined;
  readonly detail?: string | undefined;
  /** From the header Retry-After, ms. */
  readonly waitMs?: number | undefined;
}

/** How long to wait after a rate limit if the CA sends no Retry-After. */
const rateLimitMs = 3_600_000;

/** Explains a failed order: the cause, the remedy, and the CA's own text. */
export function explainProblem(
  host: string,
  { type = '', detail = '', waitMs }: AcmeProblem,
): { readonly error: string; readonly waitMs?: number } {
  const explained = (text: string) => ({ error: `${text} (${detail.slice(0, 500)})` });
  // some CAs report a failed lookup as a connection error
  switch (/could not resolve|while resolving/.test(detail) ? 'dns' : type.replace(/^.*:/m, '')) {
    case 'rateLimited':
      return {
        ...explained('the CA’s rate limit is reached; wait for the automatic retry'),
        waitMs: waitMs || rateLimitMs,
      };
    case 'dns':
      return explained(
        `the CA cannot resolve ${host}; create DNS records that point to the swarm’s nodes`,
      );
    case 'connection':
      return explained(
        `the CA cannot connect to port 80 of ${host}; open that port to the internet, and check that the DNS records point to the swarm’s nodes`,
      );
    case 'unauthorized':
    case 'incorrectResponse':
      return explained(
        `another server responds at ${host}; point all of its DNS records to the swarm’s nodes`,
      );
    case 'caa':
      return explained(`a CAA record of ${host} excludes this CA; change that record`);
    case 'rejectedIdentifier':
      return explained(
        `the CA does not issue certificates for ${host}; use a public domain, or the label natswarm.http.certificate`,
      );
    case 'externalAccountRequired':
      return explained('the CA requires external account binding, which is not supported');
    case 'invalidContact':
    case 'unsupportedContact':
    case 'invalidEmail':
      return explained(
        'the CA rejects the email address; change it with "natswarm proxy enable --email"',
      );
    default:
      return explained(
        'the request to the CA failed; check that the managers can reach it, and the options --acme-directory and --acme-ca',
      );
  }
}

/** Explains a failed registration of the ACME account. The state is `unknown` if the CA has not clearly rejected the account. */
export function explainRegistration(problem: AcmeProblem): Registration {
  const { type = '', detail = '' } = problem;
  if (/:(unauthorized|malformed)$/.test(type))
    return {
      state: 'rejected',
      error: printableLine(`the CA rejects the account (${detail.slice(0, 500)})`),
    };
  const isRejected = /:(\w+Contact|invalidEmail|externalAccountRequired)$/.test(type);
  const error = printableLine(
    explainProblem('the CA', { detail, ...(isRejected && { type }) }).error,
  );
  return { state: isRejected ? 'rejected' : 'unknown', error };
}
