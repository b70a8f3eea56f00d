"""A shop whose stack is like Compose's, so that its replicas keep their containers."""

from copied_shop import CopiedShop

LIKE = {"x-raftyard": {"like_compose": True}}
DB = {"image": "db", "restart": "unless-stopped", "volumes": ["data:/data"]}


class KeptShop(CopiedShop):
    def deploy(self, copies=2):
        services = {"db": DB, "web": {"image": "web", "restart": "always", "volumes": ["uploads:/uploads"]}}
        top = {"x-raftyard": {"copies": copies, "like_compose": True}, "volumes": {"data": None, "uploads": None}}
        self.sim.deploy({"stack": "shop", "services": services} | top)
