python-script:
  runsAsIn: '0.3'
  files:
    main.py: &script |
      import os
      from http.server import HTTPServer, SimpleHTTPRequestHandler
      HTTPServer(("", int(os.environ["PORT"])), SimpleHTTPRequestHandler).serve_forever()
python-script-with-a-signal-handler:
  runsAsIn: '0.3'
  files:
    config.py: |
      import os
      ADDRESS = ("", int(os.environ["PORT"]))
    main.py: |
      import signal, socketserver, config
      def handler(number, frame):
          raise SystemExit
      signal.signal(signal.SIGTERM, handler)
      socketserver.TCPServer(config.ADDRESS, socketserver.StreamRequestHandler).serve_forever()
python-script-with-an-optional-import:
  runsAsIn: '0.3'
  files:
    .python-version: '3.98'
    requirements.txt: ujson
    main.py: |
      import os, socketserver
      try:
          import ujson as json
      except ImportError:
          import json
      socketserver.TCPServer(("", int(os.environ["PORT"])), None).serve_forever()
flask:
  files:
    requirements.txt: flask==3.1.0
    app.py: &flask |
      from flask import Flask
      app = Flask(__name__)
flask-without-requirements:
  files:
    app.py: *flask
flask-factory:
  files:
    pyproject.toml: |
      [project]
      name = "notes"
      dependencies = ["flask"]
    notes/__init__.py: |
      import flask
      def create_app():
          return flask.Flask(__name__)
flask-with-misleading-comments:
  files:
    requirements.txt: flask
    app.py: |
      """Simpler than Starlette."""
      from flask import Flask
      app = Flask(__name__)
flask-that-mentions-the-port:
  files:
    requirements.txt: flask
    app.py: |
      from flask import Flask
      # The platform sets PORT.
      app = Flask(__name__)
flask-that-starts-itself:
  files:
    requirements.txt: flask
    app.py: |
      import os
      from flask import Flask
      app = Flask(__name__)
      if __name__ == "__main__":
          app.run(port=int(os.environ["PORT"]))
flask-installed:
  files:
    requirements.txt: flask==3.1.0
    app.py: *flask
    .venv/pyvenv.cfg: version = 3.11.0
    .venv/bin/python: |
      #!/bin/sh
      PYTHONPATH=${0%/*}/../lib/python3.11/site-packages exec python3 "$@"
    .venv/lib/python3.11/site-packages/flask-3.1.0.dist-info/METADATA: "Name: flask\nVersion: 3.1.0"
    .venv/lib/python3.11/site-packages/gunicorn-23.0.0.dist-info/METADATA: "Name: gunicorn\nVersion: 23.0.0"
fastapi-with-uv:
  files:
    pyproject.toml: |
      [project]
      name = "shop"
      dependencies = ["fastapi"]
    uv.lock: version = 1
    app/__init__.py: ''
    app/main.py: &fastapi |
      from fastapi import FastAPI
      app: FastAPI = FastAPI()
fastapi-with-poetry:
  files:
    pyproject.toml: |
      [tool.poetry.dependencies]
      python = "^3.10"
      fastapi = "^0.115"
    poetry.lock: |
      [[package]]
      name = "fastapi"
      version = "0.115.0"
    main.py: *fastapi
flask-with-pipenv:
  files:
    Pipfile: |
      [packages]
      flask = "*"
    Pipfile.lock: { default: { flask: { version: '==3.1.0' } } }
    app.py: *flask
flask-on-a-newer-python:
  files:
    .python-version: '3.98'
    requirements.txt: flask
    app.py: *flask
django:
  files:
    requirements.txt: django
    manage.py: from django.core.management import execute_from_command_line
    library/__init__.py: ''
    library/settings.py: ALLOWED_HOSTS = []
    library/wsgi.py: |
      from django.core.wsgi import get_wsgi_application
      application = get_wsgi_application()
python-with-a-procfile:
  files:
    requirements.txt: "flask\ngunicorn"
    Procfile: "release: flask db upgrade\nweb: gunicorn app:app\nworker: rq worker"
    app.py: *flask
python-single-file:
  runsAsIn: '0.3'
  path: main.py
  files:
    main.py: *script
python-script-whose-server-is-imported:
  runsAsIn: '0.3'
  files:
    web.py: *script
    main.py: |
      import web
      def handler(event, data):
          print(event)
flask-from-a-factory-call:
  files:
    requirements.txt: flask
    app.py: |
      """The Flask application."""
      from shop import build
      app = build("production")
    shop.py: |
      from flask import Flask
      def build(mode):
          return Flask(mode)
fastapi-in-newer-syntax:
  files:
    requirements.txt: fastapi
    main.py: |
      from fastapi import FastAPI
      future statement that no Python parses:
          pass
      app = FastAPI()
wsgi-function:
  files:
    app.py: &wsgi |
      def app(environ, start_response):
          start_response("200 OK", [])
          return [b"ok"]
wsgi-function-with-requirements:
  files:
    runtime.txt: python-3.11.9
    requirements.txt: absent-package==1.0
    wsgi.py: |
      import absent_package
      def app(environ, start_response): ...
      application = absent_package.Middleware(app)
asgi-function:
  files:
    requirements.txt: uvicorn==0.34.0
    main.py: 'async def app(scope, receive, send): ...'
wsgi-function-given-to-an-unknown-server:
  runsAsIn: '0.3'
  files:
    main.py: |
      import tiny
      def app(environ, start_response): ...
      tiny.go(app)
wsgi-function-named-in-a-command:
  runsAsIn: '0.3'
  files:
    main.py: |
      import os
      def app(environ, start_response): ...
      if not os.getenv("SERVER_SOFTWARE"): os.system("gunicorn main:app")
wsgi-function-beside-a-page:
  runsAsIn: '0.4'
  files:
    index.html: <h1>Hello</h1>
    server.py: *wsgi
wsgi-function-beside-a-start-script:
  runsAsIn: '0.4'
  files:
    package.json: { scripts: { start: node run.js } }
    run.js: require('http').createServer().listen(process.env.PORT);
    wsgi.py: *wsgi
flask-with-migrations:
  files:
    alembic.ini: ''
    app.py: *flask
