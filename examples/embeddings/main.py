"""Turns texts into vectors of 384 numbers, with all-MiniLM-L6-v2."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import onnxruntime
from fastapi import FastAPI
from pydantic import BaseModel, Field
from tokenizers import Tokenizer, Truncation

MODEL = Path(__file__).parent / "model"
MAX_TEXTS = 64
MAX_TOKENS = 256

# Loaded before the server listens, so a sandbox gets requests only when it can serve them.
session = onnxruntime.InferenceSession(MODEL / "model.onnx", providers=["CPUExecutionProvider"])
settings = Tokenizer.from_file(str(MODEL / "tokenizer.json"))
settings.truncation = Truncation(max_length=MAX_TOKENS)
settings.padding = None
tokenizer = settings.compile()

app = FastAPI()


class Batch(BaseModel):
    texts: list[str] = Field(min_length=1, max_length=MAX_TEXTS)


def embed(text: str) -> list[float]:
    """Returns the mean of the tokens' vectors, with a length of 1."""
    ids = np.array([tokenizer.encode(text).ids], dtype=np.int64)
    inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
    mean = session.run(None, inputs)[0][0].mean(axis=0)
    return (mean / np.linalg.norm(mean)).tolist()


@app.post("/")
def embeddings(batch: Batch) -> dict[str, list[list[float]]]:
    return {"vectors": [embed(text) for text in batch.texts]}
