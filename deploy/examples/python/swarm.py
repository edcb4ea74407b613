"""A swarm from Python, with nothing but its standard library: the bus speaks the protocol of NATS.

python3 swarm.py DIR SERVICE REPLICAS scales a service, and tells what becomes of its tasks until all of them run.
"""

import json
import socket
import ssl
import sys
import uuid
from collections import deque


class Swarm:
    """The connection of one client, which `natswarm client create` has let in."""

    def __init__(self, folder):
        with open(f'{folder}/client.json', encoding='utf-8') as file:
            known = json.load(file)
        self.id = known['id']
        self.messages = deque()
        tls = ssl.create_default_context(cafile=f'{folder}/ca.pem')
        tls.load_cert_chain(f'{folder}/cert.pem', f'{folder}/key.pem')
        host, port = known['servers'][0].rsplit(':', 1)
        plain = socket.create_connection((host.strip('[]'), int(port)), timeout=60)
        greeting = b''
        while not greeting.endswith(b'\r\n'):
            greeting += plain.recv(1)
        # only a manager's certificate has this name
        self.socket = tls.wrap_socket(plain, server_hostname='swarm-manager')
        self.input = self.socket.makefile('rb')
        self.send('CONNECT {"verbose":false,"pedantic":false,"lang":"python","version":"1","headers":true}')
        self.subscribe(f'_INBOX_{self.id}.*')

    def send(self, line, body=None):
        self.socket.sendall(line.encode() + b'\r\n' + (b'' if body is None else body + b'\r\n'))

    def subscribe(self, subject):
        self.send(f'SUB {subject} {uuid.uuid4().hex}')

    def receive(self):
        """The next message: subject and body."""
        while True:
            line = self.input.readline().decode().split()
            if not line:
                raise ConnectionError('the manager has closed the connection')
            if line[0] == 'PING':
                self.send('PONG')
            elif line[0] == '-ERR':
                raise ConnectionError(' '.join(line[1:]))
            elif line[0] in ('MSG', 'HMSG'):
                whole = self.input.read(int(line[-1]) + 2)[:-2]
                return line[1], whole[int(line[-2]):] if line[0] == 'HMSG' else whole

    def request(self, operation, **body):
        """Any operation of docs/bus-operations.md."""
        inbox = f'_INBOX_{self.id}.{uuid.uuid4().hex}'
        data = json.dumps(body).encode()
        self.send(f'PUB natswarm.v1.client.{self.id}.{operation} {inbox} {len(data)}', data)
        while True:
            subject, answer = self.receive()
            if subject != inbox:
                self.messages.append((subject, answer))
                continue
            answer = json.loads(answer or '{"ok": false, "error": {"message": "no manager answers"}}')
            if not answer['ok']:
                raise RuntimeError(answer['error']['message'])
            return answer['result']

    def events(self):
        """What comes of the subscriptions: the subject's words and the event's data."""
        while True:
            subject, data = self.messages.popleft() if self.messages else self.receive()
            yield subject.split('.'), json.loads(data)


def main(folder, service, replicas):
    swarm = Swarm(folder)
    swarm.subscribe(f'natswarm.v1.event.task.*.{service}.*')
    missing = int(replicas) - swarm.request('service.get', id=service)['ServiceStatus']['RunningTasks']
    swarm.request('service.scale', id=service, replicas=int(replicas), idempotencyKey=str(uuid.uuid4()))
    running = set()
    events = swarm.events()
    while len(running) < missing:
        words, task = next(events)
        print(f'{service}.{task["slot"]} {words[-1]}', flush=True)
        (running.add if words[-1] == 'running' else running.discard)(task['slot'])


if __name__ == '__main__':
    main(*sys.argv[1:])
