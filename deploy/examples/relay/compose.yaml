services:
  relay:
    build: .
    environment:
      NATS_URL: ${NATS_URL:?the address of your NATS server}
    deploy:
      replicas: 2
      labels: {natswarm.client.allow: read}
