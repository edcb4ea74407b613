/** The texts with which log streams report missing lines. Docker's streams have no fields for that, so writers and readers share these. */

/** Precedes the reasons at the end of an incomplete log. The text is Swarm's. */
export const incompleteLogPrefix =
  'Error grabbing logs: rpc error: code = Unknown desc = warning: incomplete log stream. some logs could not be retrieved for the following reasons: ';

export const nodeUnavailableText = (node: string): string => `node ${node} is not available`;

/** A followed log has this line in place of an error, which would end the client's reading. */
export const nodeAwayText = (node: string): string =>
  `natswarm: ${nodeUnavailableText(node)}; its lines follow when it is back`;

/** A followed log has this line where its reader has fallen behind by more than the log's size. */
export const linesDeletedText = 'natswarm: log rotation has deleted lines before they were read';

/** A followed log has this line if it probably has gaps that cannot be confirmed. */
export const linesInDoubtText =
  'natswarm: log rotation may have deleted lines before they were read';
