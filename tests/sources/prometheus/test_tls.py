"""TLS against real servers: CAs, client certificates and error messages."""

import shutil
import ssl
import subprocess
from pathlib import Path

import pytest

from advisor.errors import InputNotFoundError, StoreAccessError, StoreUnreachableError
from advisor.sources.net.tls import explain_tls_error
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.tls import Trust
from fakes.http.certificates import Pair, server_context
from tests.messages import Mentions
from tests.sources.prometheus.conftest import Certificates
from tests.sources.prometheus.stores import AT, OK, UP, Handler, ask, failure, message, raw, serving

ONE = Limits(attempts=1)


class TestTheStore:
    def test_unknown_ca_is_refused_before_any_request(self, certificates: Certificates) -> None:
        with serving(OK, tls=server_context(certificates.server)) as store:
            error = failure(store)
            assert str(error).removeprefix(store.url) == Mentions(
                "/api/v1/query ... not trusted ... issuer ... CA file"
            )
        assert isinstance(error, StoreUnreachableError)
        assert store.requests == []

    def test_custom_ca_is_trusted(self, certificates: Certificates) -> None:
        with serving(OK, tls=server_context(certificates.server)) as store:
            assert ask(store, Access(ca_file=certificates.authority)).samples == 1

    def test_insecure_skips_verification(self, certificates: Certificates) -> None:
        with serving(OK, tls=server_context(certificates.stranger)) as store:
            assert ask(store, Access(insecure=True)).samples == 1

    def test_expired_certificate_is_reported(self, certificates: Certificates) -> None:
        with serving(OK, tls=server_context(certificates.expired)) as store:
            assert message(store, Access(ca_file=certificates.authority)) == Mentions(
                "STORE/api/v1/query ... not trusted ... expired ... renew"
            )

    def test_certificate_for_other_host_is_reported(self, certificates: Certificates) -> None:
        with serving(OK, tls=server_context(certificates.elsewhere)) as store:
            assert message(store, Access(ca_file=certificates.authority)) == Mentions(
                "STORE/api/v1/query ... not trusted ... mismatch ... '127.0.0.1'"
            )

    def test_https_to_plain_http_server_is_reported(self) -> None:
        with (
            serving(raw(b"HTTP/1.1 400 Bad Request\r\n\r\n")) as store,
            PrometheusClient(store.url.replace("http", "https"), limits=ONE) as client,
            pytest.raises(StoreUnreachableError) as caught,
        ):
            client.instant(UP, AT)
        assert caught.value.message in (
            Mentions("TLS ... http://"),
            "TLS failed: record layer failure",
        )

    def test_ca_file_without_certificates_is_an_error(self, tmp_path: Path) -> None:
        with pytest.raises(InputNotFoundError, match="no certificate"):
            PrometheusClient("https://127.0.0.1:1", Access(ca_file=_text(tmp_path / "ca.pem", "no certificate")))


class TestUs:
    def test_client_certificate_is_accepted_from_one_or_two_files(self, certificates: Certificates) -> None:
        pair, both = certificates.client, certificates.client.cert.with_name("both.pem")
        both.write_bytes(pair.cert.read_bytes() + pair.key.read_bytes())
        tls = server_context(certificates.server, clients=certificates.authority)
        with serving(OK, tls=tls) as store:
            for access in (
                Access(ca_file=certificates.authority, client_cert=pair.cert, client_key=pair.key),
                Access(ca_file=certificates.authority, client_cert=both),
            ):
                assert ask(store, access).samples == 1

    def test_missing_client_certificate_is_reported(self, certificates: Certificates) -> None:
        tls = server_context(certificates.server, clients=certificates.authority)
        with serving(OK, tls=tls) as store:
            assert message(store, Access(ca_file=certificates.authority), ONE) == Mentions(
                "STORE/api/v1/query ... client certificate ... none"
            )
        assert store.requests == []

    def test_untrusted_client_certificate_is_reported(self, certificates: Certificates) -> None:
        tls = server_context(certificates.server, clients=certificates.authority)
        pair = certificates.stranger
        access = Access(ca_file=certificates.authority, client_cert=pair.cert, client_key=pair.key)
        with serving(OK, tls=tls) as store:
            assert message(store, access, ONE) == Mentions("STORE/api/v1/query ... client certificate ... not trusted")

    def test_renewed_client_certificate_is_used_for_next_request(
        self, certificates: Certificates, tmp_path: Path
    ) -> None:
        cert, key = tmp_path / "tls.crt", tmp_path / "tls.key"
        seen: list[object] = []
        tls = server_context(certificates.server, clients=certificates.authority)

        def use(pair: Pair) -> None:
            shutil.copy(pair.cert, cert)
            shutil.copy(pair.key, key)

        def see(handler: Handler) -> None:
            seen.append(_name(handler.connection))
            OK(handler)

        use(certificates.client)
        access = Access(ca_file=certificates.authority, client_cert=cert, client_key=key)
        with serving(see, tls=tls) as store, PrometheusClient(store.url, access) as client:
            client.instant(UP, AT)
            use(certificates.renewed_client)
            client.instant(UP, AT)
            client.instant(UP, AT)
        assert seen == ["client", "renewed-client", "renewed-client"]

    def test_old_key_pair_is_used_until_both_files_are_renewed(
        self, certificates: Certificates, tmp_path: Path
    ) -> None:
        cert, key = tmp_path / "tls.crt", tmp_path / "tls.key"
        shutil.copy(certificates.client.cert, cert)
        shutil.copy(certificates.client.key, key)
        trust = Trust(Access(client_cert=cert, client_key=key))
        before = trust.context()
        shutil.copy(certificates.renewed_client.cert, cert)
        assert trust.context() is before
        shutil.copy(certificates.renewed_client.key, key)
        after = trust.context()
        assert after is not before
        assert trust.context() is after

    def test_deleted_certificate_file_is_named(self, certificates: Certificates, tmp_path: Path) -> None:
        cert = tmp_path / "tls.crt"
        cert.write_bytes(certificates.client.cert.read_bytes() + certificates.client.key.read_bytes())
        trust = Trust(Access(client_cert=cert))
        cert.unlink()
        with pytest.raises(StoreAccessError) as caught:
            trust.context()
        assert (caught.value.where, caught.value.message) == (str(cert), Mentions("No such file"))

    def test_unusable_key_pair_is_an_error(self, certificates: Certificates, tmp_path: Path) -> None:
        locked = tmp_path / "locked.key"
        subprocess.run(
            ["openssl", "ec", "-aes256", "-passout", "pass:hidden", "-in", certificates.client.key, "-out", locked],
            check=True,
            capture_output=True,
        )
        cert = certificates.client.cert
        texts = []
        for key in (certificates.server.key, locked, _text(tmp_path / "none.key", "none")):
            with pytest.raises(StoreAccessError) as caught:
                Trust(Access(client_cert=cert, client_key=key))
            texts.append(str(caught.value))
        assert texts[0] == Mentions(f"{cert} ... the key ... PEM ... password")
        assert all(text == Mentions(f"{cert} ... client certificate") for text in texts)


class TestErrorMessages:
    @pytest.mark.parametrize(
        ("reason", "words"),
        [
            ("TLSV13_ALERT_CERTIFICATE_REQUIRED", "client certificate ... none"),
            ("TLSV1_ALERT_UNKNOWN_CA", "client certificate ... not trusted"),
            ("SSLV3_ALERT_CERTIFICATE_EXPIRED", "client certificate ... expired"),
            ("WRONG_VERSION_NUMBER", "TLS ... http://"),
            ("SOMETHING_NEW", "TLS ... something new"),
        ],
    )
    def test_openssl_reasons_are_explained(self, reason: str, words: str) -> None:
        error = ssl.SSLError(1, "text")
        error.reason = reason
        assert explain_tls_error(error) == (Mentions(words), "")

    def test_early_tls_close_suggests_a_client_certificate(self) -> None:
        assert explain_tls_error(ssl.SSLEOFError(8, "EOF occurred in violation of protocol")) == (
            Mentions("closed ... TLS"),
            Mentions("client certificate"),
        )


def _text(path: Path, text: str) -> Path:
    path.write_text(text, encoding="utf-8")
    return path


def _name(connection: object) -> object:
    """Return the common name in the peer's certificate."""
    certificate = connection.getpeercert()
    return dict(pair for (pair,) in certificate["subject"])["commonName"]
