"""Compression of sample blocks and documents."""

import struct
import zlib

import pytest

from advisor.service.store import compression
from advisor.service.store.compression import Block, decode, encode
from tests.service.store.store_examples import make_document

BLOCK = Block([1.0, 2.0], [[3.0, 4.5], [5.0, 5.0]], {1: [5.0, 6.0]})
ALONE = Block([1.0], [[3.0]], {})


@pytest.mark.parametrize("block", [BLOCK, ALONE])
@pytest.mark.parametrize("cut", [0, 5, 20])
def test_truncated_block_is_rejected(block: Block, cut: int) -> None:
    with pytest.raises(ValueError, match="damaged"):
        decode(encode(block)[:cut])


@pytest.mark.parametrize("head", [(9, 1, 1, 0), (2, 1, 7, 0), (1, 1, 7, 0)])
def test_block_with_wrong_header_is_rejected(head: tuple[int, int, int, int]) -> None:
    with pytest.raises(ValueError, match="damaged"):
        decode(struct.pack("<BIII", *head) + zlib.compress(bytes(16)))


@pytest.mark.parametrize(
    ("block", "wanted"),
    [
        (BLOCK, Block([1.0, 2.0], [(), [5.0, 5.0]], {1: [5.0, 6.0]})),
        (Block([1.0], [[3.0], [4.0]], {}), Block([1.0], [(), [4.0]], {})),
    ],
)
def test_only_requested_columns_are_decoded(block: Block, wanted: Block) -> None:
    found = decode(encode(block), frozenset({1}))
    assert list(found.times) == list(wanted.times)
    assert [list(column) for column in found.columns] == [list(column) for column in wanted.columns]
    assert {place: list(values) for place, values in found.peaks.items()} == wanted.peaks


def test_negative_zero_is_preserved() -> None:
    assert repr(decode(encode(Block([1.0, 2.0], [[-0.0, 1.0]], {}))).columns) == repr([(-0.0, 1.0)])


def test_similar_document_compresses_beyond_deflate_window() -> None:
    base, text = make_document(1, 4000), make_document(1, 4000).replace(b"figure 17", b"figure xx")
    packed = compression.pack_against(base, text)
    assert len(text) > 150_000
    assert len(packed) * 10 < len(compression.pack(text))
    assert compression.unpack_against(base, packed) == text
    with pytest.raises(zlib.error):
        compression.unpack_against(b"another base", packed)
