"""Stand-ins and made-up inputs that tests, lab, benchmarks and scripts share; see README.md."""
