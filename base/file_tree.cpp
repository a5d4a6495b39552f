#include "base/file_tree.hpp"
