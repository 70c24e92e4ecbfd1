"""Terraform's ``helm_release``, and modules."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from advisor.errors import AdvisorError
from tests.manifests.settings.patching import advise, open_files, patch_files, refuse_files

HEAD = 'resource "helm_release" "ray" {\n  chart   = "kuberay-operator" # }\n  version = "1.7.0"\n'
NEW = 'name  = "reconcileConcurrency"\n    ', 'value = "4"\n'
ITEM = "yamlencode({ reconcileConcurrency = 4 })"
BLOCK = '  set {\n    name  = "a"\n    value = 1\n  } # why\n'
HEREDOC = "  values = [\n    <<-EOT\n    reconcileConcurrency: 2\n    EOT\n"
EDITS = [
    ("", f"\n  values = [\n    {ITEM},\n  ]\n"),
    (BLOCK + "  wait = true\n", BLOCK + f"\n  set {{\n    {NEW[0]}{NEW[1]}  }}\n  wait = true\n"),
    ('  dynamic "set" {}\n', f'  dynamic "set" {{}}\n\n  set {{\n    {NEW[0]}{NEW[1]}  }}\n'),
    ("  set = [{\n  }]\n", f"  set = [{{\n  }}, {{\n    {NEW[0]}{NEW[1]}  }}]\n"),
    ("  set = [\n  {} # why\n  ]\n", f"  set = [\n  {{}}, # why\n  {{\n    {NEW[0]}{NEW[1]}  }},\n  ]\n"),
    ("  set = concat(var.a)\n", f"  set = concat(var.a, [{{\n    {NEW[0]}{NEW[1]}  }}])\n"),
    ("  values = []\n", f"  values = [{ITEM}]\n"),
    ("  values = [\n  ]\n", f"  values = [\n    {ITEM},\n  ]\n"),
    (HEREDOC + "  ]\n", HEREDOC + f"    ,\n    {ITEM},\n  ]\n"),
    ("  values = [<<A\n[\nA\n  ,]\n", f"  values = [<<A\n[\nA\n  , {ITEM}]\n"),
    (f"  values = [{ITEM.replace('4', '2')}, var.a]\n", f"  values = [{ITEM.replace('4', '2')}, var.a, {ITEM}]\n"),
]
PRESENT = [
    '  set {\n    name = "reconcileConcurrency"\n    value = @ # why\n  }\n',
    '  set_sensitive = [{ name = "reconcileConcurrency", value = "@" }]\n',
    '  values = [yamlencode({\n    featureGates = [{ a = null }]\n    "reconcileConcurrency" : @\n  })]\n',
]


def patch(text, **values):
    return patch_files({"main.tf": text}, **values)[0].get("main.tf", text)


@pytest.mark.parametrize(("before", "after"), EDITS)
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_new_value_is_added_in_the_form_of_the_release(before, after, newline):
    assert patch(f"{HEAD}{before}}}".replace("\n", newline)) == f"{HEAD}{after}}}".replace("\n", newline)


@pytest.mark.parametrize("body", PRESENT)
@pytest.mark.parametrize(("before", "after"), [("2", "4"), ("8", "8")])
def test_present_value_is_raised_in_place(body, before, after):
    assert patch(HEAD + body.replace("@", before) + "}\n") == HEAD + body.replace("@", after) + "}\n"


NEIGHBOURS = st.lists(
    st.sampled_from(
        [
            'locals {\n  a = "${join("}", ["\\"", "$${x"])} %{ if b }{%{ endif }"\n}\n',
            '/* resource "helm_release" "old" {\n  chart = "kuberay-operator"\n*/\n',
            "// }\n",
            "locals {\n  text = <<EOT\n}\n  EOT2\nEOT\n}\n",
            'resource "helm_release" "kuberay" {\n  chart = "ray-cluster"\n}\n',
            'module "vpc" {\n  tags = { for k, v in var.a : k => v if v != "" }\n}\n',
            'module "addons" {\n  enable_kuberay_operator = false\n}\n',
            'module "kuberay" { chart = "ray-cluster" }\n',
        ]
    ),
    max_size=4,
).map("".join)


@settings(derandomize=True)
@given(NEIGHBOURS, st.sampled_from(EDITS), NEIGHBOURS)
def test_every_other_byte_is_kept(first, edit, last):
    before, after = (f"\ufeff{first}{HEAD}{body}}}\n{last}" for body in edit)
    assert patch(before) == after


def test_quantities_are_quoted():
    assert 'yamlencode({ resources = { limits = { cpu = "500m" } } })' in patch(HEAD + "}\n", cpu_cores=0.5)


@pytest.mark.parametrize(("call", "name"), [("file(@)", "v.yaml"), ("templatefile(@, {})", "main.tf")])
def test_plain_values_file_is_changed_and_a_template_is_not(call, name):
    text = HEAD + "  values = [" + call.replace("@", '"${path.module}/v.yaml"') + "]\n}\n"
    assert list(patch_files({"main.tf": text, "v.yaml": "reconcileConcurrency: 2\n"})[0]) == [name]


VARIABLE = 'variable "ray" {\n  default = { version = "1.2.2" }\n}\n'
BY_VARIABLE = HEAD.replace('"1.7.0"', "var.ray.version") + "}\n"


@pytest.mark.parametrize(
    "files",
    [
        {"main.tf": BY_VARIABLE, "variables.tf": VARIABLE, "broken.tf": "{"},
        {
            "main.tf": BY_VARIABLE + VARIABLE.replace("1.2.2", "1.7.0"),
            "terraform.tfvars": 'ray = { version = "1.2.2" }',
        },
        {"main.tf": HEAD.replace('"1.7.0"', '"v${local.a}"') + '}\nlocals {\n  a = "1.2.2"\n}\n'},
        {
            "main.tf": HEAD.replace("1.7.0", "1.2.2 ").replace('"kuberay-operator"', 'try(a, "kuberay-operator")')
            + "}\n"
        },
        {"main.tf": 'resource "helm_release" "kuberay" {\n  chart = var.chart\n  version = "1.2.2"\n}\n'},
        {"main.tf": 'resource "helm_release" "a" {\n  chart = "https://example.com/kuberay-operator-1.2.2.tgz"\n}\n'},
        {
            "main.tf": 'resource "helm_release" "a" {\n  chart = "${path.module}/ray"\n}\n',
            "ray/Chart.yaml": "{name: kuberay-operator, version: 1.2.2}",
        },
        {"main.tf": 'module "a" {\n  version = "1.37"\n  kuberay_operator_helm_config = { version = "1.2.2" }\n}\n'},
        {"main.tf": 'module "a" {\n  version = "1.7.0"\n  chart = "kuberay-operator"\n  chart_version = "1.2.2"\n}\n'},
    ],
)
def test_old_chart_version_is_refused(files):
    assert "1.2.2 does not read" in refuse_files(files).message


def test_running_operator_decides_over_the_default_of_a_variable():
    changed, notes = patch_files({"main.tf": BY_VARIABLE + VARIABLE}, "1.7.0")
    assert list(changed) == ["main.tf"]
    assert "1.2.2" in notes
    assert patch_files({"main.tf": BY_VARIABLE + VARIABLE.replace("1.2.2", "1.7.1")}, "1.7.0")[1] == ""


@pytest.mark.parametrize(
    ("text", "where", "hint"),
    [
        ('\nmodule "a" {\n  enable_kuberay_operator = true\n}\n', "line 2: module.a", ITEM),
        ('module "a" {\n  releases = {\n    b = { chart = "kuberay-operator" }\n  }\n}\n', "line 3", ITEM),
        (HEAD + "  values = var.values\n}\n", "helm_release.ray: values", ITEM),
        (HEAD + "  set = concat(var.a...)\n}\n", "ray: set", '{ name = "reconcileConcurrency", value = "4" }'),
        ('resource "helm_release" "a" { chart = "kuberay-operator" }\n', "helm_release.a", ITEM),
    ],
)
def test_uneditable_release_is_refused_with_manual_steps(text, where, hint):
    error = refuse_files({"main.tf": text})
    assert where in error.where
    assert hint in error.hint


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (HEAD, "} is missing"),
        (HEAD + "]", "] closes nothing"),
        ('a = "b\n', "not closed"),
        ("a = " + "[" * 500, "too deeply"),
        (HEAD + PRESENT[0].replace("@", "var.workers") + "}\n", "'var.workers' is not a number"),
        (f"{HEAD}}}\n" * 2, "2 operators"),
        ('a = 1\nresource "helm_release" "a" {}\n', "no settings"),
    ],
)
def test_unusable_file_is_refused(text, message):
    assert message in refuse_files({"main.tf": text}).message


def test_folder_stands_for_its_file_with_the_release():
    files = {"eks/ray.tf": HEAD + "}\n", "eks/variables.tf": VARIABLE}
    checkout = open_files(files, "eks")
    checkout.apply(advise(concurrency=4), None, ())
    assert list(checkout.changed_texts) == ["eks/ray.tf"]
    with pytest.raises(AdvisorError, match=r"eks/a\.tf, eks/ray\.tf"):
        open_files(files | {"eks/a.tf": HEAD + "}\n"}, "eks")
