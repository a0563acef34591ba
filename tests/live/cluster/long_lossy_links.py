"""One of ten nodes reaches only one member, under checked load, in default and majority mode."""

import _link_cases
from _lanes import main
from _partitions import enter_own_network

enter_own_network()
main([_link_cases.one_of_ten_reaches_one_member], lanes=1)
