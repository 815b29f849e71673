/*
 * tree.h - an ordered set (AVL) whose nodes live inside the items.
 *
 * WHY. The registry lists subjects and versions in order, and a compacted log brings them in any order. A
 * list that takes several steps continues after a key, whatever has changed meanwhile. PURE.
 */
#ifndef BROKER_REGISTRY_TREE_H
#define BROKER_REGISTRY_TREE_H

#include <stddef.h>

struct tree_node {
    struct tree_node *child[2]; /* The lower keys, and the higher ones. */
    int height;
};

/* As strcmp(), with the key on the left. A NULL root is an empty tree. */
typedef int tree_compare(const void *key, const struct tree_node *node);

/* `key` is that of `node`, and must be new. */
void tree_insert(struct tree_node **root, struct tree_node *node, const void *key, tree_compare *compare);
void tree_remove(struct tree_node **root, const void *key, tree_compare *compare); /* It must be there. */

/* NULL: there is none. The last two never return the node with that key. */
struct tree_node *tree_find(struct tree_node *root, const void *key, tree_compare *compare);
struct tree_node *tree_after(struct tree_node *root, const void *key, tree_compare *compare);
struct tree_node *tree_before(struct tree_node *root, const void *key, tree_compare *compare);

size_t tree_check(const struct tree_node *root); /* Verifies the balance, and counts the nodes. */

#endif
