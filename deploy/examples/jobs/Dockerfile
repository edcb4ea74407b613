FROM node:26-slim
WORKDIR /app
COPY . .
CMD ["node", "main.js"]
