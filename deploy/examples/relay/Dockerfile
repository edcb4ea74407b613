FROM node:22-slim
WORKDIR /relay
COPY natswarm-*.tgz relay.js ./
RUN npm init -y && npm pkg set type=module \
 && npm install --ignore-scripts ./natswarm-*.tgz @nats-io/jetstream@3.4.0 @nats-io/transport-node@3.4.0
USER node
CMD ["node", "relay.js"]
