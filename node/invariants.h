// The invariant check of a node's state machines. The simulator calls it after each step.
#pragma once

namespace node {

class Node;

// Ends the process by a CHECK if the state of the write leases is inconsistent. Call it between two tasks of the loop lane.
void check_invariants(const Node& node);
// How long its read lease still lasts. Unlike Node::fresh_for(), this is no use of the lease.
base::Micros read_lease_left(const Node& node);

}  // namespace node
