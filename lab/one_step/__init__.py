"""Follows the advice on late loads, round by round."""
