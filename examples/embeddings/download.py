"""Copies the model into model/. Later builds find it in Hugging Face's cache."""

import shutil
from pathlib import Path

from huggingface_hub import hf_hub_download

REPOSITORY = "Xenova/all-MiniLM-L6-v2"
MODEL = Path(__file__).parent / "model"

MODEL.mkdir(exist_ok=True)
for name in ("onnx/model.onnx", "tokenizer.json"):
    shutil.copyfile(hf_hub_download(REPOSITORY, name), MODEL / Path(name).name)
