name: shop
services:
  render:
    build: ./render
    deploy:
      mode: replicated-job
      labels:
        natswarm.job.parameters: FILE
        natswarm.job.concurrency: 4
        natswarm.job.timeout: 10m
  runner:
    build: .
    environment:
      NATS_URL: ${NATS_URL:?}
    restart: always
    deploy:
      labels:
        natswarm.client.allow: service.dispatch:shop_render
