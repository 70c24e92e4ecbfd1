"""The application of the lab's RayService."""

from ray import serve


@serve.deployment(ray_actor_options={"num_cpus": 0})
def hello() -> str:
    return "hello"


app = hello.bind()
