"""3,000 reconnecting sessions on five nodes restore onto three."""

from _backups import back_up_and_restore
from _mesh import run_tests


def five_nodes_restore_onto_three(mesh):
    back_up_and_restore(mesh, 3000)


run_tests([five_nodes_restore_onto_three])
