name: embeddings
# The build puts the weights into the artifact, so a start needs no network.
build: python download.py
startTimeout: 1m
keepPaused: 1h
env:
  HF_HUB_DISABLE_TELEMETRY: '1'
  ORT_DISABLE_TELEMETRY: '1'
