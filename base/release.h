// release(): empties a string or a vector and frees its memory. clear() and `= {}` both keep the memory.
#pragma once

namespace base {

template <class Container>
void release(Container& container) {
  Container().swap(container);
}

}  // namespace base
