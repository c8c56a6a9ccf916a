"""What the inventory for Ansible does with lists that the labs in tests/labs/package cannot cheaply provide."""

import unittest

from inventory import MAX_READINGS, Failure, Row, group, inventory, read_servers


def read_while_removing(removals: int) -> list[int]:
    """Of 450 servers, the first is removed between the first two pages of a reading."""
    servers = [{"id": number} for number in range(450)]

    def get(_: str, page: int = 1, per: int = 450) -> Row:
        if page == 2 and servers[0]["id"] < removals:
            del servers[0]
        return {"items": servers[(page - 1) * per : page * per]}

    return [server["id"] for server in read_servers(get)]


class Inventory(unittest.TestCase):
    def test_no_server_slips_between_two_pages(self) -> None:
        for removals in range(MAX_READINGS):
            self.assertEqual(read_while_removing(removals), list(range(removals, 450)))
        self.assertRaisesRegex(Failure, "try again", read_while_removing, MAX_READINGS)

    def test_two_customers_never_share_a_group(self) -> None:
        self.assertEqual([group("customer", name) for name in ("a-b", "a_b", "a.b")], ["customer_a_b", "customer_aUb", "customer_aDb"])

    def test_an_address_has_no_port_and_what_has_none_is_left_out(self) -> None:
        hosts = [{"name": "proc1", "address": "[2001:db8::1]:7100", "status": "active"}, {"name": "proc2", "address": None}]
        variables = inventory(hosts, [{"name": "isolated", "address": None}])["_meta"]["hostvars"]
        self.assertEqual(list(variables), ["proc1"])
        self.assertEqual(variables["proc1"]["ansible_host"], {"__ansible_unsafe": "2001:db8::1"})
