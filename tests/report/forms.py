"""Render each kind of result in each format, as the commands do."""

from advisor.analysis.whatif.rendering import make_whatif_document
from advisor.report.documents.backtest import make_backtest_document
from advisor.report.documents.comparison import make_comparison_document
from advisor.report.documents.fleet import make_fleet_document
from advisor.report.documents.report import make_report_document
from advisor.report.renderers import render, render_document


def plain_report(report, **options):
    return render_document(make_report_document(report), "text", **options)


def render_markdown_report(report):
    return render(report, "markdown")


def render_html(report):
    return render(report, "html")


def plain_comparison(comparison, *, width, verbose=False):
    return render_document(make_comparison_document(comparison, verbose=verbose), "text", width=width)


def comparison_markdown(comparison):
    return render_document(make_comparison_document(comparison), "markdown")


def render_comparison_html(comparison, *, verbose=False):
    return render_document(make_comparison_document(comparison, verbose=verbose), "html")


def backtest_markdown(rows):
    return render_document(make_backtest_document(rows), "markdown")


def plain_fleet(fleet, *, width):
    return render_document(make_fleet_document(fleet), "text", width=width)


def render_fleet_markdown(fleet):
    return render_document(make_fleet_document(fleet), "markdown")


def plain_whatif(result, **options):
    return render_document(make_whatif_document(result), "text", **options)


def render_whatif_markdown(result):
    return render_document(make_whatif_document(result), "markdown")


def render_whatif_html(result):
    return render_document(make_whatif_document(result), "html")
