"""Reads what people paste: lines of the operator's log and kubectl's output, amid prompts and prose."""
