"""Broken links in clusters of three nodes, under checked load, in default and majority mode."""

import _link_cases
from _lanes import main
from _partitions import enter_own_network

enter_own_network()
main([_link_cases.blocked_forward_port, _link_cases.mtu_black_hole,
      _link_cases.restart_behind_an_mtu_black_hole, _link_cases.connection_dies_behind_a_proxy,
      _link_cases.idle_node_behind_a_rejecting_firewall,
      _link_cases.node_joins_while_another_is_cut_off,
      _link_cases.reply_is_lost_with_its_connection, _link_cases.stopped_seed_behind_a_proxy],
     lanes=8)
