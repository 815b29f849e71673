/* large_images.h - with the feature large-images, nodes treat all metadata as broker/base/metadata/large.h
 * says.
 */
#ifndef TESTS_SIM_LARGE_IMAGES_H
#define TESTS_SIM_LARGE_IMAGES_H

#include "tests/sim/world.h"

void large_images_begin(struct world *world);

#endif
