import { Client, credentials, type ServiceDefinition } from '@grpc/grpc-js';
import { fromJSON } from '@grpc/proto-loader';
import { limits } from '../../domain/common/limits.ts';
import { type CsiService, csiProtocol } from './csi-protocol.ts';

const services = fromJSON(csiProtocol as Parameters<typeof fromJSON>[0], {
  longs: Number,
  defaults: false,
});

/** A connection to a CSI plugin, for a few calls. */
export interface CsiPlugin {
  /** Calls a gRPC method. Rejects with the plugin's error, or when the scope ends. */
  call<T = object>(
    service: CsiService,
    method: string,
    request: object,
    scope: AbortSignal,
  ): Promise<T>;
  close(): void;
}

export function connectCsi(socketPath: string): CsiPlugin {
  const client = new Client(`unix:${socketPath}`, credentials.createInsecure(), {
    'grpc.max_receive_message_length': limits.pluginResponseBytesMax,
  });
  return {
    call: <T>(service: CsiService, name: string, request: object, scope: AbortSignal) =>
      new Promise<T>((resolve, reject) => {
        const method = (services[`csi.v1.${service}`] as ServiceDefinition)[name];
        if (method === undefined) return reject(new Error(`unknown method ${name}`));
        const call = client.makeUnaryRequest(
          method.path,
          method.requestSerialize,
          method.responseDeserialize,
          request,
          (error, response) => {
            scope.removeEventListener('abort', cancel);
            if (error !== null) reject(new Error(error.details || error.message));
            else resolve((response ?? {}) as T);
          },
        );
        const cancel = (): void => call.cancel();
        scope.addEventListener('abort', cancel, { once: true });
        if (scope.aborted) cancel();
      }),
    close: () => client.close(),
  };
}
