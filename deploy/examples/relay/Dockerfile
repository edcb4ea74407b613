FROM node:26-slim
WORKDIR /relay
COPY natswarm-*.tgz relay.js ./
RUN npm init -y && npm pkg set type=module \
 && npm install --ignore-scripts ./natswarm-*.tgz @nats-io/jetstream@3.5.0 @nats-io/transport-node@3.5.0
USER node
CMD ["node", "relay.js"]
